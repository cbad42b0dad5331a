# Three nodes on Kubernetes, on three different machines, and in different zones if there are any:
#   kubectl create namespace plogdb && kubectl apply --namespace plogdb --filename kubernetes.yaml
# Before that, name your image of deploy/Containerfile below. `kubectl port-forward plogdb-0 7201` opens the console of
# the cluster at http://127.0.0.1:7201/. The list of nodes describes the first start, so keep it and `replicas` as they are.
# For a cluster of six or more, list all nodes with zones and `clusterClientPort: 7051`, set `replicas`, and name the port
# 7051 in the Service plogdb-nodes, the container and the NetworkPolicy.
# For large machines, set `workers` before the first start, and request two cores for each. Cluster clients and Prometheus
# then need further ports, which docs/operate/machines.md lists.
apiVersion: v1
kind: ConfigMap
metadata:
  name: plogdb
  labels: { app.kubernetes.io/name: plogdb }
data:
  # The node's own name comes from the name of its pod. Add `users` and certificates before others may reach the ports:
  # docs/operate/security.md shows how. `protectedMode: false` trusts the NetworkPolicy below.
  # Nodes notice renewed certificates in a Secret by themselves. Mount it without subPath, or its files never change.
  plogdb.yaml: |
    cluster: plogdb
    node: plogdb-0
    data: [/var/lib/plogdb]
    listen: 0.0.0.0:7001
    mode: standalone # clients see one Redis server behind the service
    sentinelPort: 7151
    peer: 0.0.0.0:7101
    http: 0.0.0.0:7201
    # The probes of Kubernetes cannot present a certificate, so they have a port that stays without TLS.
    probes: 0.0.0.0:7301
    protectedMode: false
    groups: separate # matters from six nodes on; never change it after the first start
    # Cluster clients of all namespaces follow `client`. If your namespace is not plogdb, change the word before ".svc".
    # The HTTP port answers under these names too.
    nodes:
      plogdb-0: { peer: plogdb-0.plogdb-nodes:7101, client: plogdb-0.plogdb-nodes.plogdb.svc:7001 }
      plogdb-1: { peer: plogdb-1.plogdb-nodes:7101, client: plogdb-1.plogdb-nodes.plogdb.svc:7001 }
      plogdb-2: { peer: plogdb-2.plogdb-nodes:7101, client: plogdb-2.plogdb-nodes.plogdb.svc:7001 }
    storage: { size: 8GiB }
---
# The address of each node. Nodes must find each other before they are ready. Sentinel clients take the three hosts
# under `client` with the port 7151, and the name plogdb.
apiVersion: v1
kind: Service
metadata:
  name: plogdb-nodes
  labels: { app.kubernetes.io/name: plogdb }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: plogdb }
  ports:
    - { name: redis, port: 7001 }
    - { name: sentinel, port: 7151 }
    - { name: peer, port: 7101 }
    - { name: http, port: 7201 }
---
# One address for clients: any ready node serves every key.
apiVersion: v1
kind: Service
metadata:
  name: plogdb
  labels: { app.kubernetes.io/name: plogdb }
spec:
  selector: { app.kubernetes.io/name: plogdb }
  ports:
    - { name: redis, port: 6379, targetPort: redis }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: plogdb
  labels: { app.kubernetes.io/name: plogdb }
spec:
  serviceName: plogdb-nodes
  replicas: 3
  # The first start needs all nodes at once. Updates still go one by one, and wait until a node is ready. Begin
  # one only while all are ready.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: { app.kubernetes.io/name: plogdb }
  template:
    metadata:
      labels: { app.kubernetes.io/name: plogdb }
      annotations: { prometheus.io/scrape: "true", prometheus.io/port: "7201" }
    spec:
      # The node first answers its clients and sends them to other nodes.
      terminationGracePeriodSeconds: 60
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      # With too few machines a pod waits. Two pods on one machine would be a majority that fails together.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app.kubernetes.io/name: plogdb }
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: plogdb }
      containers:
        - name: plogdb
          image: plogdb:0.12.0
          env:
            - name: PLOGDB_NODE
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
          ports:
            - { name: redis, containerPort: 7001 }
            - { name: sentinel, containerPort: 7151 }
            - { name: peer, containerPort: 7101 }
            - { name: http, containerPort: 7201 }
            - { name: probes, containerPort: 7301 }
          # /livez answers during recovery too, which can take many minutes on an HDD (docs/operate/disks.md#large-disks).
          # A node without a majority is not ready, and a restart would not help it.
          livenessProbe:
            httpGet: { path: /livez, port: probes }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 4
            terminationGracePeriodSeconds: 1 # a node that hangs cannot stop in order, and a kill loses nothing
          startupProbe:
            httpGet: { path: /livez, port: probes }
            periodSeconds: 2
            failureThreshold: 60
          # A new pod is ready when it has caught up, loaded its values and warmed up. Updates and evictions wait for that without a limit.
          # If all pods start at once, the Service plogdb has no address until then. Sentinel clients do not wait.
          readinessProbe:
            httpGet: { path: "/readyz?settled", port: probes }
            periodSeconds: 2
            timeoutSeconds: 2
          # This store is right for 14 million keys of 16 bytes with values of 120. They take 3.4 GiB when they are old,
          # and keys and values get half of the memory. Beyond 38 million smaller keys, writes get -OOM.
          # Keep the request equal to the limit. The cache grows with the limit, and under pressure Kubernetes first evicts
          # pods that use more than they request, all three at once. docs/operate/memory.md helps to choose a smaller size.
          # Set no limit for the processor: V8's compiler needs a spare core after each start.
          resources:
            requests: { cpu: "1", memory: 7Gi }
            limits: { memory: 7Gi }
          # A running node follows a changed limit, so a resize in place ends a lack of memory without a restart.
          resizePolicy:
            - { resourceName: memory, restartPolicy: NotRequired }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/plogdb }
            - { name: configuration, mountPath: /etc/plogdb, readOnly: true }
            - { name: temporary, mountPath: /tmp }
      volumes:
        # Restore, import and export keep large structures here.
        - name: temporary
          emptyDir: {}
        - name: configuration
          configMap: { name: plogdb }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        # Choose a storageClassName of local or block storage: network file systems are too slow to flush.
        resources: { requests: { storage: 10Gi } }
---
# A drain of machines stops one node at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: plogdb
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: plogdb }
---
# Nodes talk to each other. Clients and Prometheus need the label plogdb-client: "true".
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: plogdb
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: plogdb }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: plogdb }
    - from:
        - namespaceSelector: {}
          podSelector:
            matchLabels: { plogdb-client: "true" }
      ports:
        - { port: redis }
        - { port: sentinel }
        - { port: http }
