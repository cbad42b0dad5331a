# A daily backup of the cluster of kubernetes.yaml, in the same namespace. It keeps the last 14.
# With users or TLS, mount their Secrets as the nodes do, and add --user and --password-file.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: plogdb-backups
spec:
  accessModes: [ReadWriteOnce]
  # Choose a storageClassName that does not fail together with the nodes. If all keys change daily, it holds 15 whole copies.
  resources: { requests: { storage: 100Gi } }
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: plogdb-backup
spec:
  schedule: "0 2 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: 72000 # a run that hangs must not prevent the next one
      template:
        metadata:
          # Not the label of the nodes, or their Services and their PodDisruptionBudget would count this pod.
          labels: { app.kubernetes.io/name: plogdb-backup, plogdb-client: "true" }
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 1000
            runAsGroup: 1000
            fsGroup: 1000
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: { type: RuntimeDefault }
          containers:
            - name: backup
              image: plogdb:0.12.0
              args: [backup, --to, /backups/plogdb, --keep, "14", --config, /etc/plogdb/plogdb.yaml]
              resources:
                requests: { cpu: 500m, memory: 512Mi }
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: { drop: [ALL] }
              volumeMounts:
                - { name: backups, mountPath: /backups }
                - { name: configuration, mountPath: /etc/plogdb, readOnly: true }
          volumes:
            - name: backups
              persistentVolumeClaim: { claimName: plogdb-backups }
            - name: configuration
              configMap: { name: plogdb }
