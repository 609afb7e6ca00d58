# Alert rules for Witan nodes that are scraped as the job "witan". See docs/monitoring.md.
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
      - alert: WitanValidatorMissesVotes
        expr: max by (job, validator) (increase(witan_missed_votes_total[2m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Validator {{ $labels.validator }} misses votes"
          description: Contact its owner, or check the network.
      - alert: WitanQuorumAtRisk
        expr: witan_connected_validators == witan_quorum and witan_quorum < witan_validators
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "One more failure halts group {{ $labels.group }}"
          description: Run witan explain to find the missing validators.
      - alert: WitanGroupStalled
        expr: witan_mempool_transactions > 0 and changes(witan_height[1m]) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Group {{ $labels.group }} commits no blocks"
          description: Run witan explain against several validators.
      - alert: WitanSealingStalled
        expr: witan_height > witan_sealed_height and changes(witan_sealed_height[1m]) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Group {{ $labels.group }} seals no blocks"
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
      - alert: WitanDiskAlmostFull
        expr: witan_disk_free_bytes < 20 * witan_disk_min_free_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is almost full"
          description: Free some space, or enable pruning.
