# Prometheus rules for any number of lockd clusters. Scrape each node once, and give each cluster its
# own label `job` or `namespace`. The rules suit scrape intervals from 15 s to a minute.
# The metrics: https://github.com/lockd-io/lockd/blob/main/docs/reference/metrics.md
# What to do: https://github.com/lockd-io/lockd/blob/main/docs/operate/runbook.md
#
# `for` starts over whenever a fault pauses. So where a fault can come and go, a rule adds up its
# seconds within a window instead: 15 * count_over_time((FAULT)[WINDOW:15s]). One scrape can stand
# for 75 s, so no rule fires for less.
groups:
  - name: lockd
    rules:
      # `up` for the targets that are lockd nodes: those that have ever responded like one, and those
      # whose job is named after lockd.
      - record: lockd:up
        expr: >-
          up and on (namespace, job, instance)
          (lockd_leader or last_over_time(lockd:up[1d]) or up{job=~"(.*[/-])?lockd"})
      - alert: LockdNoLeader
        # A cluster whose targets have all disappeared is missed for an hour.
        # Scrapes can miss a leader that moves, but a node is ready only if it has one.
        expr: >-
          15 * count_over_time((
          group by (namespace, job) (last_over_time(lockd:up[1h]))
          unless on (namespace, job) (lockd_leader == 1 or lockd_ready == 1)
          )[10m:15s]) > 75
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.job }} has had no leader for {{ $value | humanizeDuration }} of the last 10 minutes"
          description: "Without one, locks are neither granted nor expired. Run `lockd status` to see which nodes are up. A quorum must be running and connected."
      - alert: LockdSeveralLeaders
        expr: sum by (namespace, job) (lockd_leader) > 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.job }} has {{ $value }} leaders"
          description: "Its nodes form separate clusters, which grant the same locks, or Prometheus scrapes a node twice."
      - alert: LockdNotScraped
        expr: absent(lockd:up)
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Prometheus has no lockd target"
          description: "No other alert can fire. Check the scrape configuration."
      - alert: LockdNodeDown
        # A node that crashes can be back before the next scrape.
        expr: >-
          15 * count_over_time((lockd:up == 0 or lockd_ready == 0)[15m:15s]) > 135
          or (changes(process_start_time_seconds[30m]) > 3 and lockd:up)
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has been down or not ready, or keeps restarting"
          description: "GET /readyz on that node, or its log, gives the reason. `lockd status` shows which nodes are up."
      - alert: LockdDiskLow
        expr: 15 * count_over_time((lockd_disk_low == 1)[10m:15s]) > 75
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is running out of disk space"
          description: Free up space or move the data directory before the node stops.
      - alert: LockdDiskSlow
        expr: histogram_quantile(0.99, sum by (namespace, job, instance, le) (rate(lockd_log_write_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} takes {{ $value | humanizeDuration }} per disk write"
          description: Every lock operation waits for these writes, and a leader stops if one takes too long.
      - alert: LockdLeaderChanges
        expr: max by (namespace, job) (increase(lockd_leader_changes_total[1h])) > 5
        labels: {severity: ticket}
        annotations:
          summary: The leader changed {{ $value | humanize }} times within an hour
          description: Unless restarts or transfers explain it, a disk, CPU or network stall is exceeding the heartbeat timeout.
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
      - alert: LockdMirrorDown
        expr: >-
          15 * count_over_time((
          group by (namespace, job) (lockd_mirror_redis_up == 0 and on (namespace, job, instance) lockd_leader == 1)
          )[10m:15s]) > 75
        labels: {severity: page}
        annotations:
          summary: "The leader of {{ $labels.job }} could not use Redis for {{ $value | humanizeDuration }} of the last 10 minutes"
          description: "`lockd doctor` says why, while it lasts. The holders in Redis are out of date."
  # Every node reports the findings of its whole cluster. A partitioned node would blame the others,
  # so only ready nodes and the leader count. A fixed threshold for certificates would always fire for
  # short-lived ones.
  - name: lockd-findings
    rules:
      - record: lockd:findings
        expr: >-
          max by (namespace, job, check, severity)
          (lockd_findings and on (namespace, job, instance) (lockd_ready == 1 or lockd_leader == 1))
      - alert: LockdCertificateEnds
        # All nodes count, because none is ready once the certificates have expired.
        expr: max by (namespace, job, check) (lockd_findings{check="certificate"}) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "A node's certificate expires soon in {{ $labels.job }}"
          description: "`lockd doctor` names the node and the date. Replace its files, which it reloads. In Kubernetes, a new key also needs a new pod."
      - alert: LockdClientCertificateEnds
        expr: lockd:findings{check="client-certificate"} > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "A client's certificate expires soon in {{ $labels.job }}"
          description: "`lockd doctor` names the client, its hosts and the date."
      - alert: LockdCriticalFinding
        # During a rolling restart, some node is often not ready, but none of them for long.
        expr: >-
          15 * count_over_time((lockd:findings{severity="critical", check!="readiness"} > 0)[20m:15s]) > 300
          or 15 * count_over_time((lockd:findings{severity="critical", check="readiness"} > 0)[20m:15s]) > 300
          and on (namespace, job) 15 * count_over_time((lockd_ready == 0)[20m:15s]) > 300
        labels: {severity: page}
        annotations:
          summary: "The check {{ $labels.check }} fails in {{ $labels.job }}"
          description: "`lockd doctor` has the details and the remedy."
      - alert: LockdFinding
        # The second condition ends the alert long before the window has passed.
        expr: >-
          60 * count_over_time((lockd:findings{severity="warning", check!~"(client-)?certificate|job|stuck-lock"} > 0)[2h:1m]) > 1800
          and max_over_time(lockd:findings[15m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "The check {{ $labels.check }} warns in {{ $labels.job }}"
          description: "`lockd doctor` has the details and the remedy."
      - alert: LockdLockStuck
        # The nodes have already waited for a minute. If Prometheus may read none of the stuck locks,
        # the alert has no name.
        expr: >-
          max by (namespace, job, name, holder)
          (lockd_stuck_lock_held_seconds and on (namespace, job, instance) lockd_ready == 1)
          or on (namespace, job) max by (namespace, job) (lockd:findings{check="stuck-lock"} > 0)
        labels: {severity: ticket}
        annotations:
          summary: "A lock is stuck in {{ $labels.job }}{{ with $labels.name }}: {{ . }}, held by {{ $labels.holder }}{{ end }}"
          description: "It has been held for over a minute, and its waiters give up. If the holder hangs, stop it. `lockd doctor` prints the command that revokes the lock."
  # Every node exports all jobs from its own state, which is old if the node is partitioned.
  - name: lockd-jobs
    rules:
      - alert: LockdJobLate
        # The highest deadline is from a node that has seen the latest success.
        expr: time() - max by (namespace, job, name) (lockd_job_deadline_timestamp_seconds) > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "The job {{ $labels.name }} is {{ $value | humanizeDuration }} late"
          description: "No run has succeeded in time. `lockd jobs NAME` shows the runs and their output. If the job is retired, run `lockd jobs forget NAME`."
      - alert: LockdJobHung
        expr: max by (namespace, job, name) (lockd_job_hung and on (namespace, job, instance) lockd_ready == 1) == 1
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "The job {{ $labels.name }} is hung"
          description: "A run is blocking later ones, or has outlasted its time limit. `lockd jobs NAME` shows its host, and how to end it."
      - alert: LockdJobMisconfigured
        expr: max by (namespace, job, name) (lockd_job_misconfigured and on (namespace, job, instance) lockd_ready == 1) == 1
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "Ticks of the job {{ $labels.name }} are rejected"
          description: "Its schedule is invalid, it has two schedules or commands, or a clock is wrong. `lockd jobs NAME` says which."
      - alert: LockdJobsHidden
        expr: max by (namespace, job) (lockd_jobs_hidden) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Jobs that cannot raise alerts: {{ $value }}"
          description: In the nodes' policy, give Prometheus the right to read the names of these jobs.
