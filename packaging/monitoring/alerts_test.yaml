# For `promtool test rules`. Each case lists all alerts that fire, so it also catches false alarms.
# Clusters share instance names, as pods in different namespaces do.
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - name: healthy clusters without a mirror, with short-lived certificates
    interval: 1m
    input_series:
      - {series: 'up{namespace="a", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_leader{namespace="a", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_ready{namespace="a", job="locks", instance="n0"}', values: 1x60}
      - {series: 'up{namespace="b", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_leader{namespace="b", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_ready{namespace="b", job="locks", instance="n0"}', values: 1x60}
      - {series: 'up{namespace="a", job="other", instance="n0"}', values: 1x60}
      - {series: 'lockd_leader{namespace="a", job="other", instance="n0"}', values: 1x60}
      - {series: 'lockd_ready{namespace="a", job="other", instance="n0"}', values: 1x60}
      - {series: 'up{job="lockd", instance="n0"}', values: 1x60}
      - {series: 'lockd_leader{job="lockd", instance="n0"}', values: 1x60}
      - {series: 'lockd_ready{job="lockd", instance="n0"}', values: 1x60}
      - {series: 'up{namespace="a", job="web", instance="n0"}', values: 0x60}
      - {series: 'lockd_certificate_expiry_timestamp_seconds{namespace="a", job="locks", instance="n0"}', values: 86400x60}
      - {series: 'lockd_client_certificate_expiry_timestamp_seconds{namespace="a", job="locks", instance="n0"}', values: 86400x60}
      - {series: 'lockd_findings{namespace="a", job="locks", instance="n0", check="disk", severity="critical"}', values: 0x60}
    promql_expr_test:
      - expr: &firing sum without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: []
  - name: one cluster has no leader, and the other has two
    interval: 1m
    input_series:
      - {series: 'up{namespace="a", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_leader{namespace="a", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_ready{namespace="a", job="locks", instance="n0"}', values: 1x60}
      - {series: 'up{namespace="a", job="locks", instance="n1"}', values: 1x60}
      - {series: 'lockd_leader{namespace="a", job="locks", instance="n1"}', values: 1x60}
      - {series: 'lockd_ready{namespace="a", job="locks", instance="n1"}', values: 1x60}
      - {series: 'up{namespace="b", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_leader{namespace="b", job="locks", instance="n0"}', values: 0x60}
      - {series: 'lockd_ready{namespace="b", job="locks", instance="n0"}', values: 0x60}
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="LockdNoLeader", namespace="b", job="locks"}', value: 1}
          - {labels: '{alertname="LockdNodeDown", namespace="b", job="locks", instance="n0"}', value: 1}
          - {labels: '{alertname="LockdSeveralLeaders", namespace="a", job="locks"}', value: 1}
  - name: a cluster stays down for more than a day
    interval: 1m
    input_series:
      - {series: 'up{namespace="a", job="locks", instance="n0"}', values: 1 1 0x1600}
      - {series: 'lockd_leader{namespace="a", job="locks", instance="n0"}', values: 1 1 stale}
      - {series: 'lockd_ready{namespace="a", job="locks", instance="n0"}', values: 1 1 stale}
    promql_expr_test:
      - expr: *firing
        eval_time: 26h
        exp_samples:
          - {labels: '{alertname="LockdNoLeader", namespace="a", job="locks"}', value: 1}
          - {labels: '{alertname="LockdNodeDown", namespace="a", job="locks", instance="n0"}', value: 1}
  - name: all pods of one cluster disappear
    interval: 1m
    input_series:
      - {series: 'up{namespace="a", job="locks", instance="n0"}', values: 1 1 stale}
      - {series: 'lockd_leader{namespace="a", job="locks", instance="n0"}', values: 1 1 stale}
      - {series: 'lockd_ready{namespace="a", job="locks", instance="n0"}', values: 1 1 stale}
      - {series: 'up{namespace="b", job="locks", instance="n0"}', values: 1x90}
      - {series: 'lockd_leader{namespace="b", job="locks", instance="n0"}', values: 1x90}
      - {series: 'lockd_ready{namespace="b", job="locks", instance="n0"}', values: 1x90}
    promql_expr_test:
      - expr: *firing
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="LockdNoLeader", namespace="a", job="locks"}', value: 1}
      - expr: *firing
        eval_time: 75m
        exp_samples: []
  - name: a cluster has never responded
    interval: 1m
    input_series:
      - {series: 'up{namespace="a", job="a/lockd", instance="n0"}', values: 0x60}
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="LockdNoLeader", namespace="a", job="a/lockd"}', value: 1}
          - {labels: '{alertname="LockdNodeDown", namespace="a", job="a/lockd", instance="n0"}', value: 1}
  - name: nothing is scraped
    interval: 1m
    input_series: []
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="LockdNotScraped"}', value: 1}
  - name: a partitioned node has old jobs and blames the others
    interval: 1m
    input_series:
      - {series: 'up{namespace="a", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_leader{namespace="a", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_ready{namespace="a", job="locks", instance="n0"}', values: 1x60}
      - {series: 'up{namespace="a", job="locks", instance="n1"}', values: 1x60}
      - {series: 'lockd_leader{namespace="a", job="locks", instance="n1"}', values: 0x60}
      - {series: 'lockd_ready{namespace="a", job="locks", instance="n1"}', values: 0x60}
      - {series: 'up{namespace="b", job="locks", instance="n1"}', values: 1x60}
      - {series: 'lockd_leader{namespace="b", job="locks", instance="n1"}', values: 1x60}
      - {series: 'lockd_ready{namespace="b", job="locks", instance="n1"}', values: 1x60}
      - {series: 'lockd_findings{namespace="a", job="locks", instance="n1", check="quorum", severity="critical"}', values: 1x60}
      - {series: 'lockd_job_hung{namespace="a", job="locks", instance="n1", name="x"}', values: 1x60}
      - {series: 'lockd_job_misconfigured{namespace="a", job="locks", instance="n1", name="x"}', values: 1x60}
      - {series: 'lockd_mirror_redis_up{namespace="a", job="locks", instance="n1"}', values: 0x60}
    promql_expr_test:
      - expr: *firing
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="LockdNodeDown", namespace="a", job="locks", instance="n1"}', value: 1}
  - name: no node is ready, with a leader that awaits a backup or with expired certificates
    interval: 1m
    input_series:
      - {series: 'up{namespace="a", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_leader{namespace="a", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_ready{namespace="a", job="locks", instance="n0"}', values: 0x60}
      - {series: 'lockd_findings{namespace="a", job="locks", instance="n0", check="readiness", severity="critical"}', values: 1x60}
      - {series: 'up{namespace="b", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_leader{namespace="b", job="locks", instance="n0"}', values: 0x60}
      - {series: 'lockd_ready{namespace="b", job="locks", instance="n0"}', values: 0x60}
      - {series: 'lockd_findings{namespace="b", job="locks", instance="n0", check="certificate", severity="critical"}', values: 1x60}
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="LockdNodeDown", namespace="a", job="locks", instance="n0"}', value: 1}
          - {labels: '{alertname="LockdCriticalFinding", namespace="a", job="locks", check="readiness"}', value: 1}
          - {labels: '{alertname="LockdNodeDown", namespace="b", job="locks", instance="n0"}', value: 1}
          - {labels: '{alertname="LockdNoLeader", namespace="b", job="locks"}', value: 1}
          - {labels: '{alertname="LockdCertificateEnds", namespace="b", job="locks", check="certificate"}', value: 1}
  - name: findings alert once per cluster
    interval: 1m
    input_series:
      - {series: 'up{namespace="a", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_leader{namespace="a", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_ready{namespace="a", job="locks", instance="n0"}', values: 1x60}
      - {series: 'up{namespace="a", job="locks", instance="n1"}', values: 1x60}
      - {series: 'lockd_leader{namespace="a", job="locks", instance="n1"}', values: 0x60}
      - {series: 'lockd_ready{namespace="a", job="locks", instance="n1"}', values: 1x60}
      - {series: 'up{namespace="b", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_leader{namespace="b", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_ready{namespace="b", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_findings{namespace="a", job="locks", instance="n0", check="client-certificate", severity="warning"}', values: 1x60}
      - {series: 'lockd_findings{namespace="a", job="locks", instance="n1", check="client-certificate", severity="warning"}', values: 1x60}
      - {series: 'lockd_findings{namespace="b", job="locks", instance="n0", check="certificate", severity="warning"}', values: 1x60}
      - {series: 'lockd_findings{namespace="a", job="locks", instance="n0", check="disk", severity="critical"}', values: 1x60}
      - {series: 'lockd_findings{namespace="b", job="locks", instance="n0", check="size", severity="warning"}', values: 1x60}
      - {series: 'lockd_findings{namespace="b", job="locks", instance="n0", check="redundancy", severity="warning"}', values: 1x60}
      - {series: 'lockd_findings{namespace="b", job="locks", instance="n0", check="stall", severity="critical"}', values: 1x60}
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples: []
      - expr: *firing
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="LockdClientCertificateEnds", namespace="a", job="locks", check="client-certificate"}', value: 1}
          - {labels: '{alertname="LockdCertificateEnds", namespace="b", job="locks", check="certificate"}', value: 1}
          - {labels: '{alertname="LockdCriticalFinding", namespace="a", job="locks", check="disk"}', value: 1}
          - {labels: '{alertname="LockdFinding", namespace="b", job="locks", check="size"}', value: 1}
          - {labels: '{alertname="LockdFinding", namespace="b", job="locks", check="redundancy"}', value: 1}
          - {labels: '{alertname="LockdCriticalFinding", namespace="b", job="locks", check="stall"}', value: 1}
  - name: stuck locks, with a name, with a hidden one, and as a partitioned node remembers them
    interval: 1m
    input_series:
      - {series: 'up{namespace="a", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_leader{namespace="a", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_ready{namespace="a", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_ready{namespace="a", job="locks", instance="n1"}', values: 0 stale}
      - {series: 'up{namespace="b", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_leader{namespace="b", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_ready{namespace="b", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_stuck_lock_held_seconds{namespace="a", job="locks", instance="n0", name="x", holder="web1"}', values: 60+60x60}
      - {series: 'lockd_stuck_lock_held_seconds{namespace="a", job="locks", instance="n1", name="y", holder="web2"}', values: 60+60x60}
      - {series: 'lockd_findings{namespace="a", job="locks", instance="n0", check="stuck-lock", severity="warning"}', values: 1x60}
      - {series: 'lockd_findings{namespace="b", job="locks", instance="n0", check="stuck-lock", severity="warning"}', values: 1x60}
    promql_expr_test:
      - expr: *firing
        eval_time: 0m
        exp_samples: &stuck
          - {labels: '{alertname="LockdLockStuck", namespace="a", job="locks", name="x", holder="web1"}', value: 1}
          - {labels: '{alertname="LockdLockStuck", namespace="b", job="locks"}', value: 1}
      - expr: *firing
        eval_time: 45m
        exp_samples: *stuck
  - name: two clusters have a job of the same name
    interval: 1m
    input_series:
      - {series: 'up{namespace="a", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_leader{namespace="a", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_ready{namespace="a", job="locks", instance="n0"}', values: 1x60}
      - {series: 'up{namespace="b", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_leader{namespace="b", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_ready{namespace="b", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_job_deadline_timestamp_seconds{namespace="a", job="locks", instance="n0", name="x"}', values: 60x60}
      - {series: 'lockd_job_deadline_timestamp_seconds{namespace="b", job="locks", instance="n0", name="x"}', values: 9000x60}
      - {series: 'lockd_job_hung{namespace="a", job="locks", instance="n0", name="x"}', values: 1x60}
      - {series: 'lockd_job_misconfigured{namespace="b", job="locks", instance="n0", name="x"}', values: 1x60}
      - {series: 'lockd_jobs_hidden{namespace="b", job="locks", instance="n0"}', values: 2x60}
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="LockdJobLate", namespace="a", job="locks", name="x"}', value: 1}
          - {labels: '{alertname="LockdJobHung", namespace="a", job="locks", name="x"}', value: 1}
          - {labels: '{alertname="LockdJobMisconfigured", namespace="b", job="locks", name="x"}', value: 1}
          - {labels: '{alertname="LockdJobsHidden", namespace="b", job="locks"}', value: 1}
  - name: one node has trouble, and its busy namesake has none
    interval: 1m
    input_series:
      - {series: 'up{namespace="a", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_leader{namespace="a", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_ready{namespace="a", job="locks", instance="n0"}', values: 1x60}
      - {series: 'up{namespace="b", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_leader{namespace="b", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_ready{namespace="b", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_log_write_seconds_bucket{namespace="a", job="locks", instance="n0", le="0.064"}', values: 0x60}
      - {series: 'lockd_log_write_seconds_bucket{namespace="a", job="locks", instance="n0", le="0.512"}', values: 0+1x60}
      - {series: 'lockd_log_write_seconds_bucket{namespace="a", job="locks", instance="n0", le="+Inf"}', values: 0+1x60}
      - {series: 'lockd_log_write_seconds_bucket{namespace="b", job="locks", instance="n0", le="0.064"}', values: 0+999x60}
      - {series: 'lockd_log_write_seconds_bucket{namespace="b", job="locks", instance="n0", le="0.512"}', values: 0+999x60}
      - {series: 'lockd_log_write_seconds_bucket{namespace="b", job="locks", instance="n0", le="+Inf"}', values: 0+999x60}
      - {series: 'lockd_disk_low{namespace="a", job="locks", instance="n0"}', values: 1x60}
      - {series: 'lockd_mirror_redis_up{namespace="a", job="locks", instance="n0"}', values: 0x60}
      - {series: 'lockd_leader_changes_total{namespace="a", job="locks", instance="n0"}', values: 0+1x60}
      - {series: 'lockd_pending_refused_total{namespace="a", job="locks", instance="n0"}', values: 0+1x60}
      - {series: 'lockd_inbox_refused_total{namespace="a", job="locks", instance="n0"}', values: 0x60}
      - {series: 'lockd_machine_time_uncounted_seconds_total{namespace="a", job="locks", instance="n0"}', values: 0+5x60}
    promql_expr_test:
      - expr: *firing
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="LockdDiskSlow", namespace="a", job="locks", instance="n0"}', value: 1}
          - {labels: '{alertname="LockdDiskLow", namespace="a", job="locks", instance="n0"}', value: 1}
          - {labels: '{alertname="LockdMirrorDown", namespace="a", job="locks"}', value: 1}
          - {labels: '{alertname="LockdOverloaded", namespace="a", job="locks", instance="n0"}', value: 1}
          - {labels: '{alertname="LockdTimeNotCounted", namespace="a", job="locks", instance="n0"}', value: 1}
          - {labels: '{alertname="LockdLeaderChanges", namespace="a", job="locks"}', value: 1}
