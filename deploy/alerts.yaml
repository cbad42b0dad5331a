# Alerts for Prometheus. docs/operate/monitoring.md explains the metrics. A job may have any name and several clusters.
groups:
  - name: plogdb
    rules:
      # The targets that are nodes: by their labels, or because they were one within the last day.
      - record: plogdb:up
        expr: >-
          up{job="plogdb"} or up{app_kubernetes_io_name="plogdb"}
          or (up and on (job, instance, namespace, pod) last_over_time(plogdb_build_info[1d]))
      # A pod that is deleted leaves service discovery, so no `up` becomes 0.
      - alert: PlogdbNoNodes
        expr: absent(plogdb:up)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus finds no node of plogdb"
          action: "Start the nodes, or check the service discovery of Prometheus."
      - alert: PlogdbClusterGone
        expr: >-
          group by (job, cluster, namespace, name) (last_over_time(plogdb_cluster_info[1d]))
          unless group by (job, cluster, namespace, name) (plogdb_cluster_info)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No node of the cluster {{ $labels.name }} answers"
          action: "Start its nodes. If it was removed on purpose, this alert ends after a day."
      - alert: PlogdbNodeDown
        expr: plogdb:up == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          action: "The others serve its keys. Start it again, or replace it before a second node fails."
      - alert: PlogdbNoMajority
        expr: avg by (job, cluster, namespace) (plogdb:up) <= 0.5
        for: 10s
        labels: { severity: critical }
        annotations:
          summary: "No majority of the nodes answers"
          action: "Keys can neither be read nor written. Start nodes until a majority runs; no acknowledged write is lost."
      # The nodes judge themselves, and the metric carries severity and remedy. The kinds that are left out have their own
      # alerts below.
      - alert: PlogdbCriticalProblem
        expr: plogdb_problem{severity="critical", kind!~"full|out-of-memory|lacks-keys|diverged"} == 1
        for: 30s
        annotations:
          summary: "{{ $labels.instance }} has the problem {{ $labels.kind }}; plogdb cluster status has the details"
          action: "{{ $labels.remedy }}"
      - alert: PlogdbProblem
        expr: plogdb_problem{severity="warning", kind!~"peer-unreachable|restoring|low-on-space|low-on-memory|dead-keys|damaged"} == 1
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} has the problem {{ $labels.kind }}; plogdb cluster status has the details"
          action: "{{ $labels.remedy }}"
      - alert: PlogdbPeersDisconnected
        expr: plogdb_peer_connected == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not reach {{ $labels.peer }}"
          action: "Check the network between both, and that both run."
      - alert: PlogdbSickNode
        expr: max_over_time(plogdb_sick[5m]) == 1
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.sick_node }} is sick ({{ $labels.sickness }}), as {{ $labels.instance }} reports"
          action: "Check that machine's disk, processor and network. A further failure would slow or stop the cluster."
      - alert: PlogdbNotFullyRedundant
        expr: plogdb_problem{kind="restoring"} == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has lost state and still restores keys"
          action: "{{ $labels.remedy }}"
      - alert: PlogdbFull
        expr: plogdb_problem{kind="full"} == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is full and refuses writes"
          action: "{{ $labels.remedy }}"
      - alert: PlogdbOutOfMemory
        expr: plogdb_problem{kind="out-of-memory"} == 1
        labels: { severity: critical }
        annotations:
          summary: "Keys fill the memory of {{ $labels.instance }}, and it refuses writes"
          action: "{{ $labels.remedy }}"
      - alert: PlogdbLacksKeys
        expr: plogdb_problem{kind="lacks-keys"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} lacks keys for which it had no space, so they have a copy less"
          action: "{{ $labels.remedy }}"
      - alert: PlogdbLowOnMemory
        expr: plogdb_problem{kind="low-on-memory"} == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is low on memory; plogdb_node_keys_that_fit shows how many keys it still takes"
          action: "{{ $labels.remedy }}"
      - alert: PlogdbFullSoon
        expr: >-
          plogdb_node_seconds_to_full < 3 * 86400
          unless ignoring (level) plogdb_space_level{level="full"}
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is full in {{ $value | humanizeDuration }} if it grows on like this"
          action: "Delete keys, or replace one node after the other by one with larger volumes."
      - alert: PlogdbWritesWaitForSpace
        expr: rate(plogdb_node_stalls_total[10m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Writes at {{ $labels.instance }} wait for merge"
          action: "Raise storage.merge.rate or enlarge the store."
      - alert: PlogdbDeadKeysWait
        expr: plogdb_node_dead_keys > 10000 and increase(plogdb_node_forgotten_keys_total[2h]) == 0
        for: 1d
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} keeps {{ $value }} deleted or expired names"
          action: "Their removal needs all nodes. plogdb cluster status says what is missing."
      - alert: PlogdbDamagedRecords
        expr: plogdb_problem{kind="damaged"} == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has damaged keys that were not repaired"
          action: "{{ $labels.remedy }}"
      - alert: PlogdbReplicasDiverged
        expr: plogdb_problem{kind="diverged"} == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} found different values at one position of a key"
          action: "{{ $labels.remedy }}"
      - alert: PlogdbRefusesCommands
        expr: rate(plogdb_server_busy_total[5m]) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} refuses commands with BUSY"
          action: "If flow_state in INFO is shedding, add machines or send less. Otherwise the errors of clients name the cause."
      - alert: PlogdbSlowDisk
        expr: plogdb_node_flush_seconds > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "A flush at {{ $labels.instance }} takes {{ $value | humanizeDuration }}"
          action: "Look for other load on the disk. plogdb cluster drain moves work to the other nodes."
      # A node that was away knows only an earlier backup, so the youngest counts. The limit suits daily backups.
      - alert: PlogdbBackupMissing
        expr: min by (job, name) (plogdb_backup_age_seconds * on (job, instance) group_left (name) plogdb_cluster_info) > 26 * 3600
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The last complete backup of {{ $labels.name }} is {{ $value | humanizeDuration }} old"
          action: "Read the log of the timer or CronJob plogdb-backup. +Inf means that there has been no backup."
