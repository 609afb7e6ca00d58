# Run with `promtool test rules`. Each fault begins after 10 minutes; harmless variations come before it.
rule_files: [alerts.yml]
evaluation_interval: 30s
tests:
  - name: WitanNodeDown
    interval: 30s
    input_series:
      - {series: 'up{job="witan"}', values: 1x20 0x40}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: '{alertname="WitanNodeDown"}', value: 1}]}
  - name: WitanNotReady
    interval: 30s
    input_series:
      - &up {series: 'up{job="witan"}', values: 1x60}
      - {series: 'witan_ready', values: 1x10 0 0 1x8 0x40}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: '{alertname="WitanNotReady"}', value: 1}]}
  - name: WitanNotVoting
    interval: 30s
    input_series:
      - *up
      - {series: 'witan_voting', values: 1x20 0x40}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: '{alertname="WitanNotVoting"}', value: 1}]}
  - name: WitanValidatorMissesVotes
    interval: 30s
    input_series:
      - *up
      - {series: 'witan_missed_votes_total{validator="v3"}', values: 0 0 0 5x17 6+5x40}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: '{alertname="WitanValidatorMissesVotes"}', value: 1}]}
  - name: WitanQuorumAtRisk
    interval: 30s
    input_series:
      - *up
      - {series: 'witan_connected_validators', values: 4x20 3x40}
      - {series: 'witan_voting', values: 1x60}
      - {series: 'witan_quorum', values: 3x60}
      - {series: 'witan_validators', values: 4x60}
      - {series: 'witan_connected_validators{group="1"}', values: 1x60}
      - {series: 'witan_quorum{group="1"}', values: 1x60}
      - {series: 'witan_validators{group="1"}', values: 1x60}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: '{alertname="WitanQuorumAtRisk"}', value: 1}]}
  - name: WitanGroupStalled
    interval: 30s
    input_series:
      - *up
      - {series: 'witan_mempool_transactions', values: 0x20 3x40}
      - {series: 'witan_view', values: 7x60}
      - {series: 'witan_height', values: 7x60}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: '{alertname="WitanGroupStalled"}', value: 1}]}
  - name: WitanSealingStalled
    interval: 30s
    input_series:
      - *up
      - {series: 'witan_height', values: 1+1x60}
      - {series: 'witan_sealed_height', values: 0+1x20 20x40}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: '{alertname="WitanSealingStalled"}', value: 1}]}
  - name: WitanEquivocation
    interval: 30s
    input_series:
      - *up
      - {series: 'witan_accusations_total', values: 0x20 1x40}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: '{alertname="WitanEquivocation"}', value: 1}]}
  - name: WitanClockSkew
    interval: 30s
    input_series:
      - *up
      - {series: 'witan_problem{reason="CLOCK_SKEW"}', values: 0x20 1x40}
      - {series: 'witan_problem{reason="SYNCING"}', values: 1x60}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: '{alertname="WitanClockSkew"}', value: 1}]}
  - name: WitanBrokenChannel
    interval: 30s
    input_series:
      - *up
      - {series: 'witan_problem{reason="BROKEN_CHANNEL"}', values: 0x20 1x40}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: '{alertname="WitanBrokenChannel"}', value: 1}]}
  - name: WitanUnverifiedChannel
    interval: 30s
    input_series:
      - *up
      - {series: 'witan_problem{reason="UNVERIFIED_CHANNEL"}', values: 0x20 1x40}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: '{alertname="WitanUnverifiedChannel"}', value: 1}]}
  - name: WitanSignerUnavailable
    interval: 30s
    input_series:
      - *up
      - {series: 'witan_problem{reason="SIGNER_UNAVAILABLE"}', values: 0x20 1x40}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: '{alertname="WitanSignerUnavailable"}', value: 1}]}
  - name: WitanSignerRefuses
    interval: 30s
    input_series:
      - *up
      - {series: 'witan_signer_refusals_total', values: 0x40 3x20}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: '{alertname="WitanSignerRefuses"}', value: 1}]}
  - name: WitanSlowDisk
    interval: 30s
    input_series:
      - *up
      - {series: 'witan_fsync_duration_seconds_bucket{le="0.25"}', values: 0+10x20 200x40}
      - {series: 'witan_fsync_duration_seconds_bucket{le="1"}', values: 0+10x60}
      - {series: 'witan_fsync_duration_seconds_bucket{le="+Inf"}', values: 0+10x60}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: '{alertname="WitanSlowDisk"}', value: 1}]}
  - name: WitanOverloaded
    interval: 30s
    input_series:
      - *up
      - {series: 'witan_queue_age_seconds{queue="messages"}', values: 0x8 9 0x10 3x40}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: '{alertname="WitanOverloaded"}', value: 1}]}
  - name: WitanOldBacklog
    interval: 30s
    input_series:
      - *up
      - {series: 'witan_problem{reason="OLD_BACKLOG"}', values: 0x15 1x45}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: '{alertname="WitanOldBacklog"}', value: 1}]}
  - name: WitanDiskAlmostFull
    interval: 30s
    input_series:
      - *up
      - {series: 'witan_disk_free_bytes', values: 100x20 10x40}
      - {series: 'witan_disk_min_free_bytes', values: 1x60}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: '{alertname="WitanDiskAlmostFull"}', value: 1}]}
  - name: WitanDiskAlmostFull with a large ledger
    interval: 30s
    input_series:
      - *up
      - {series: 'witan_disk_free_bytes', values: 100x20 70x40}
      - {series: 'witan_disk_min_free_bytes', values: 1x60}
      - {series: 'witan_disk_refuse_below_bytes', values: 40x60}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: '{alertname="WitanDiskAlmostFull"}', value: 1}]}
  - name: WitanRefusingWrites
    interval: 30s
    input_series:
      - *up
      - {series: 'witan_refusing_writes', values: 0x20 1x40}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: '{alertname="WitanRefusingWrites"}', value: 1}]}
  - name: WitanCertificateExpiring
    interval: 30s
    input_series:
      - *up
      - {series: 'witan_tls_certificate_not_after_seconds', values: 3600x60}
      - {series: 'witan_tls_certificate_not_before_seconds', values: -7200x60}
      - {series: 'witan_tls_certificate_not_after_seconds{instance="long"}', values: 1210200x60}
      - {series: 'witan_tls_certificate_not_before_seconds{instance="long"}', values: -30000000x60}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: '{alertname="WitanCertificateExpiring"}', value: 2}]}
  - name: WitanCertificateInvalid
    interval: 30s
    input_series:
      - *up
      - {series: 'witan_tls_certificate_not_after_seconds', values: 900x60}
      - {series: 'witan_tls_certificate_not_before_seconds', values: 0x60}
      - {series: 'witan_tls_certificate_not_after_seconds{instance="early"}', values: 9000000x60}
      - {series: 'witan_tls_certificate_not_before_seconds{instance="early"}', values: 0x20 3600x40}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: '{alertname="WitanCertificateInvalid"}', value: 2}]}
  - name: WitanReloadFailed
    interval: 30s
    input_series:
      - *up
      - {series: 'witan_reload_failed{setting="rpc.tls"}', values: 0x18 1 0 1x40}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: '{alertname="WitanReloadFailed"}', value: 1}]}
  - name: WitanRestarting
    interval: 30s
    input_series:
      - *up
      - {series: 'process_start_time_seconds{job="witan"}', values: 1x5 2x5 3x8 4+1x40}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: '{alertname="WitanRestarting"}', value: 1}]}
  - name: WitanNoTargets
    interval: 30s
    input_series:
      - {series: 'up{job="witan"}', values: 1x20 stale}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: '{alertname="WitanNoTargets"}', value: 1}]}
