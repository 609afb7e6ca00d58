# Alert rules for Witan nodes that are scraped as the job "witan", at least once a minute. See docs/monitoring.md.
groups:
  - name: witan
    rules:
      - alert: WitanNodeDown
        expr: up{job="witan"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not respond"
          description: Start the node, and read its log.
      - alert: WitanNoTargets
        expr: absent(up{job="witan"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus knows no Witan node"
          description: Check service discovery, and that the job is named witan.
      # A crash loop keeps resetting the timers of the other alerts.
      - alert: WitanRestarting
        expr: changes(process_start_time_seconds{job="witan"}[15m]) > 2
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps restarting"
          description: Read its log, and check its memory limit and liveness probe.
      - alert: WitanNotReady
        expr: witan_ready == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          description: Run witan explain against the node.
      - alert: WitanNotVoting
        expr: witan_voting == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not voting"
          description: Run witan explain against the node.
      - alert: WitanBrokenChannel
        expr: witan_problem{reason="BROKEN_CHANNEL"} == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} hosts a shard that a recovery has cut off from another"
          description: Run witan chain repair.
      - alert: WitanUnverifiedChannel
        expr: witan_problem{reason="UNVERIFIED_CHANNEL"} == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} hosts a shard that has not heard from another since its recovery"
          description: Run witan chain repair.
      - alert: WitanSignerUnavailable
        expr: witan_problem{reason="SIGNER_UNAVAILABLE"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot sign"
          description: Run witan signer status on its signer, and witan explain against the node.
      - alert: WitanSignerRefuses
        expr: increase(witan_signer_refusals_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "The signer of {{ $labels.instance }} refuses its statements"
          description: Look for a second copy of the node in witan signer status.
      - alert: WitanValidatorMissesVotes
        expr: max by (job, validator) (increase(witan_missed_votes_total[3m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Validator {{ $labels.validator }} misses votes"
          description: Contact its owner, or check the network.
      # Followers, whose witan_voting is NaN, need not reach every member.
      # Nodes before 0.1.2 lack witan_min_quorum, so a newer node tells whether their group can shrink to one member.
      - alert: WitanQuorumAtRisk
        expr: >-
          witan_connected_validators == (
            witan_min_quorum
            or (clamp_max(witan_quorum, 1) and on (job, group) witan_min_quorum == 1)
            or witan_quorum
          )
          and witan_connected_validators < witan_validators
          and ignoring (group) witan_voting >= 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "One more failure halts group {{ $labels.group }}"
          description: Run witan explain to find the missing validators.
      # idelta needs two scrapes, so a sample is never compared only with itself.
      # Only members have a view. A follower can hold transactions that they refuse, and for which they make no block.
      - alert: WitanGroupStalled
        expr: >-
          witan_mempool_transactions > 0 and witan_view >= 0
          and witan_height == witan_height offset 1m and idelta(witan_height[5m]) == 0
          unless witan_state_sync_active == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Group {{ $labels.group }} commits no blocks on {{ $labels.instance }}"
          description: Run witan explain against several validators.
      - alert: WitanSealingStalled
        expr: >-
          witan_height > witan_sealed_height
          and witan_sealed_height == witan_sealed_height offset 1m and idelta(witan_sealed_height[5m]) == 0
          unless witan_state_sync_active == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Group {{ $labels.group }} seals no blocks on {{ $labels.instance }}"
          description: Compare the validators' state roots with witan testnet check.
      - alert: WitanEquivocation
        expr: witan_accusations_total > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has evidence of equivocation"
          description: Run witan chain evidence against the node.
      - alert: WitanClockSkew
        expr: witan_problem{reason="CLOCK_SKEW"} == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is wrong"
          description: Synchronize it with NTP.
      - alert: WitanSlowDisk
        expr: histogram_quantile(0.5, rate(witan_fsync_duration_seconds_bucket[5m])) > 0.25
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow"
          description: Check the disk and its other writers.
      - alert: WitanOverloaded
        expr: avg_over_time(witan_queue_age_seconds[2m]) >= 1
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is overloaded: {{ $labels.queue }} wait {{ $value | humanizeDuration }}"
          description: Reduce the load, or give the node more CPU.
      - alert: WitanOldBacklog
        expr: witan_problem{reason="OLD_BACKLOG"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Transactions that {{ $labels.instance }} has accepted wait too long"
          description: Run witan explain against the node and the validators.
      - alert: WitanDiskAlmostFull
        expr: >-
          witan_disk_free_bytes < 20 * witan_disk_min_free_bytes
          or witan_disk_free_bytes < 2 * witan_disk_refuse_below_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is almost full"
          description: Free some space, or enable pruning.
      - alert: WitanRefusingWrites
        expr: witan_refusing_writes == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses writes for lack of disk space"
          description: Run witan explain, then prune the nodes that it names or enlarge their disks.
      # The margin shrinks with the lifetime, so that short-lived certificates that are renewed on time raise no alert.
      - alert: WitanCertificateExpiring
        expr: >-
          (witan_tls_certificate_not_after_seconds - time() > 0)
          < clamp_max((witan_tls_certificate_not_after_seconds - witan_tls_certificate_not_before_seconds) / 4, 14 * 86400)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The TLS certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: Replace the files of rpc.tls and rpc.tls_key. No restart is needed.
      - alert: WitanCertificateInvalid
        expr: witan_tls_certificate_not_after_seconds <= time() or witan_tls_certificate_not_before_seconds > time()
        labels: {severity: critical}
        annotations:
          summary: "The TLS certificate of {{ $labels.instance }} has expired or is not valid yet"
          description: Replace the files of rpc.tls and rpc.tls_key, or correct the clock.
      - alert: WitanReloadFailed
        expr: witan_reload_failed == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reload {{ $labels.setting }}"
          description: Run witan config check for the cause, which may also stop the next start.
