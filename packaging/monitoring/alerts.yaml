# Prometheus alerts for a scrape job named lockd. See docs/reference/metrics.md for the metrics and docs/operate/runbook.md
# for what to do.
groups:
  - name: lockd
    rules:
      - alert: LockdNoLeader
        expr: sum(lockd_leader) != 1 or absent(lockd_leader)
        for: 30s
        labels: {severity: page}
        annotations:
          summary: The cluster has no leader, so locks are neither granted nor expired
          description: "Run `lockd status` to see which nodes are up. A quorum must be running and connected."
      - alert: LockdNodeDown
        expr: up{job="lockd"} == 0 or lockd_ready == 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          description: "GET /readyz on that node gives the reason. One more failure could cost the cluster its quorum."
      - alert: LockdDiskLow
        expr: lockd_disk_low == 1
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is running out of disk space"
          description: Free up space or move the data directory before the node stops.
      - alert: LockdDiskSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(lockd_log_write_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} takes {{ $value | humanizeDuration }} per disk write"
          description: Every lock operation waits for these writes, and a leader stops if one takes too long.
      - alert: LockdLeaderChanges
        expr: increase(lockd_leader_changes_total[1h]) > 5
        labels: {severity: ticket}
        annotations:
          summary: The leader changed {{ $value | humanize }} times within an hour
          description: A disk, CPU or network stall is exceeding the heartbeat timeout.
      - alert: LockdOverloaded
        expr: rate(lockd_pending_refused_total[5m]) + rate(lockd_inbox_refused_total[5m]) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is rejecting commands because too many are in flight"
          description: Clients back off and retry.
      - alert: LockdTimeNotCounted
        expr: rate(lockd_machine_time_uncounted_seconds_total[10m]) > 0.01
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: Dead clients' locks are expiring late
          description: The leader is short of CPU time, or its disk is stalling.
      - alert: LockdCertificateEnds
        expr: (lockd_certificate_expiry_timestamp_seconds > 0) - time() < 14 * 86400
        labels: {severity: ticket}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: Peers will then reject the node. Issue a new certificate with `lockd cert node`; it is reloaded without a restart.
  # Every node exports all jobs from its own state, which is old if the node is partitioned.
  - name: lockd-jobs
    rules:
      - alert: LockdJobLate
        # The highest deadline is from a node that has seen the latest success.
        expr: time() - max by (name) (lockd_job_deadline_timestamp_seconds) > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "The job {{ $labels.name }} is {{ $value | humanizeDuration }} late"
          description: "No run has succeeded in time. `lockd jobs NAME` shows the runs and their output. If the job is retired, run `lockd jobs forget NAME`."
      - alert: LockdJobHung
        expr: max by (name) (lockd_job_hung and on (instance) lockd_ready == 1) == 1
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "The job {{ $labels.name }} is hung"
          description: "A run is blocking later ones, or has outlasted its time limit. `lockd jobs NAME` shows its host, and how to end it."
      - alert: LockdJobMisconfigured
        expr: max by (name) (lockd_job_misconfigured and on (instance) lockd_ready == 1) == 1
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "Ticks of the job {{ $labels.name }} are rejected"
          description: "It has two schedules, or a clock was wrong. `lockd jobs NAME` says which."
      - alert: LockdJobsHidden
        expr: max(lockd_jobs_hidden) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Jobs that cannot raise alerts: {{ $value }}"
          description: In the nodes' policy, give Prometheus the right to read the names of these jobs.
