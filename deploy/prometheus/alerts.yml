# Conditions that need somebody. docs/operation/alerts.md says for each what to check and what to do.
#
# They are right for scrape intervals of up to a minute, the default of Prometheus. A rate looks back for at
# most as long as its alert waits. So what happens once does not fire it.
#
# A cluster is a scrape job, or its part in one `namespace`. If something else separates your clusters, such as a
# label `cluster`, add it wherever these rules say `job, namespace`.
groups:
  - name: weir
    rules:
      # Write how many nodes should run. Prometheus cannot know it: a node that was never started, or that
      # service discovery has removed, is no target. With several clusters, repeat this rule with the labels of each.
      - record: job:weir_nodes:expected
        expr: vector(3)
        labels: { job: weir }

      - alert: WeirClusterDown
        # The part after `or` is for an expected number without `namespace`, here and in the next alert.
        expr: >-
          job:weir_nodes:expected{job="weir"} > 0
          unless on (job, namespace) (up{job="weir"} == 1 or group by (job) (up{job="weir"} == 1))
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No node of {{ $labels.job }} answers
          action: "start the nodes; if they run, correct the scrape job or the network of Prometheus"
          runbook: docs/operation/alerts.md#weirclusterdown

      - alert: WeirNodesMissing
        # Targets that do not answer have the next alert.
        expr: >-
          job:weir_nodes:expected{job="weir"}
          - on (job, namespace) (count by (job, namespace) (up{job="weir"}) or count by (job) (up{job="weir"})) > 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "Nodes of {{ $labels.job }} that do not exist: {{ $value }}"
          action: "find out why they are not started; if fewer nodes are intended, correct job:weir_nodes:expected"
          runbook: docs/operation/alerts.md#weirnodesmissing

      - alert: WeirNodeDown
        expr: up{job="weir"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          action: 'restart it or fix its network; if it has left for good, use "weir cluster forget"'
          runbook: docs/operation/alerts.md#weirnodedown

      - alert: WeirSplit
        expr: min by (job, namespace) (rate_limiter_partition_weight unless on (job, namespace, instance) rate_limiter_refused == 1) < 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: Some nodes cannot reach each other, so limits are divided between them
          action: 'fix the network. Use "weir cluster forget" only for a machine that is gone for good: if the member still runs, both sides would use its share'
          runbook: docs/operation/alerts.md#weirsplit

      - alert: WeirNodeIsolated
        expr: rate_limiter_peers{state="active"} == 0 and on (job, namespace) count by (job, namespace) (rate_limiter_partition_weight) > 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has no contact to any other node"
          action: "check its seeds, its secret file and the network: it enforces the full limits alone"
          runbook: docs/operation/alerts.md#weirnodeisolated

      - alert: WeirNodeRefused
        # Such a node blames the others, so WeirSplit and WeirClocksDiffer ignore what it sees.
        expr: rate_limiter_refused == 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: Other nodes refuse {{ $labels.instance }}, so it is not ready
          action: '"weir doctor" on this node names the cause: usually its clock, its secret file or its cluster name'
          runbook: docs/operation/alerts.md#weirnoderefused

      - alert: WeirStartProblem
        expr: rate_limiter_start_problem == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot start or join, so it limits alone or not at all. Cause: {{ $labels.cause }}"
          action: 'pause the deployment, because it replaces the nodes that hold the counts. "weir doctor" on this node says what to correct'
          runbook: docs/operation/alerts.md#weirstartproblem

      - alert: WeirClientsFailing
        # `unless` finds the failures that a new node has counted before its first scrape.
        expr: >-
          sum by (job, namespace) (
            (rate_limiter_client_failures_total unless last_over_time(rate_limiter_client_failures_total[1h] offset 3m))
            or increase(rate_limiter_client_failures_total[3m])
          ) > 0
        labels: { severity: warning }
        annotations:
          summary: 'Clients of {{ $labels.job }} have decided about {{ $value | printf "%.0f" }} checks by onFailure, without a limit'
          action: "look for nodes that have restarted or are overloaded; the log of the application names the error"
          runbook: docs/operation/alerts.md#weirclientsfailing

      - alert: WeirRuleUnknown
        # A node has this series only until five minutes after the last such check.
        expr: group by (job, namespace, rule) (rate_limiter_unknown_rule_checks_total > 0)
        labels: { severity: critical }
        annotations:
          summary: Checks name the rule {{ $labels.rule }}, which nodes of {{ $labels.job }} do not have, so onFailure decides them
          action: "restore the rule, or correct its name in the applications"
          runbook: docs/operation/alerts.md#weirruleunknown

      - alert: WeirProxyUntrusted
        expr: >-
          sum by (job, namespace) (
            (rate_limiter_untrusted_proxy_requests_total unless last_over_time(rate_limiter_untrusted_proxy_requests_total[1h] offset 3m))
            or increase(rate_limiter_untrusted_proxy_requests_total[3m])
          ) > 0
        labels: { severity: warning }
        annotations:
          summary: Applications of {{ $labels.job }} are behind a proxy that they do not trust, so all its visitors share one limit
          action: "let the application trust its proxy; its log names the setting"
          runbook: docs/operation/alerts.md#weirproxyuntrusted

      - alert: WeirTokenMissing
        expr: sum by (job, namespace) (rate(rate_limiter_unauthorized_total{reason="missing"}[3m])) > 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: Callers keep asking {{ $labels.job }} without an access token. A gateway then lets its requests pass without a limit
          action: "give applications, proxies and gateways the access token"
          runbook: docs/operation/alerts.md#weirtokenmissing

      - alert: WeirSidecarUnused
        # A sidecar gets no checks, and either the average one gets so many that this is no chance, or no
        # running node has ever had one. In a quiet night they have had some, unless all are new.
        expr: >-
          (rate_limiter_sidecar_ready == 1 unless on (job, namespace, instance) rate(rate_limiter_checks_total[3m]) > 0)
          and on (job, namespace) (
            sum by (job, namespace) (increase(rate_limiter_checks_total[3m])) > 5 * sum by (job, namespace) (rate_limiter_sidecar_ready)
            or (rate_limiter_sidecar_ready unless on (job, namespace) rate_limiter_checks_total > 0)
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The sidecar {{ $labels.instance }} gets no checks, so its application may be without limits
          action: "let the application ask the address in WEIR_URL, and compare its port with that of the sidecar"
          runbook: docs/operation/alerts.md#weirsidecarunused

      - alert: WeirCopiesLost
        # Nodes report a loss for ten minutes. After a short split, the counts are back.
        expr: max by (job, namespace) (rate_limiter_copies_lost) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Some keys of {{ $labels.job }} may have lost their counts, and start with their full limits
          action: '"weir doctor" names the missing nodes. If they still run, fix the network; otherwise run "weir restore" with the last backup'
          runbook: docs/operation/alerts.md#weircopieslost

      - alert: WeirFallbacks
        expr: sum by (job, namespace) (rate(rate_limiter_inexact_answers_total[3m])) > 0.01 * sum by (job, namespace) (rate(rate_limiter_checks_total[3m]))
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanize }} checks per second are not decided by the owner of their key"
          action: 'look for slow or unreachable nodes with "weir doctor"; until then, keys may exceed their limits'
          runbook: docs/operation/alerts.md#weirfallbacks

      - alert: WeirRulesRefused
        expr: rate_limiter_config_last_reload_successful == 0
        labels: { severity: warning }
        annotations:
          summary: The changed rules of {{ $labels.instance }} are invalid, and the former ones apply
          action: 'fix the file; "weir rules check" shows the errors. Until then the previous rules apply'
          runbook: docs/operation/alerts.md#weirrulesrefused

      - alert: WeirRulesDiffer
        expr: count by (job, namespace) (count by (job, namespace, version) (rate_limiter_config_info)) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The nodes have different rules
          action: 'give all nodes the same rules file; "weir rules diff" shows the differences'
          runbook: docs/operation/alerts.md#weirrulesdiffer

      - alert: WeirClocksDiffer
        expr: max by (job, namespace, peer) (abs(rate_limiter_clock_offset_seconds) unless on (job, namespace, instance) rate_limiter_refused == 1) > 0.25
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The clock of {{ $labels.peer }} differs by {{ $value | humanizeDuration }}
          action: "synchronise the clocks (NTP), then restart the nodes whose clock was ahead"
          runbook: docs/operation/alerts.md#weirclocksdiffer

      - alert: WeirKeysEvicted
        expr: rate(rate_limiter_keys_evicted_total[5m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} forgets keys, which then start with a full burst"
          action: "raise --keys-max: a full table evicts keys, which then start with a full burst again"
          runbook: docs/operation/alerts.md#weirkeysevicted

      - alert: WeirSnapshotsMissing
        expr: time() - (rate_limiter_snapshot_timestamp_seconds > 0) > 180 or rate(rate_limiter_snapshots_total{result="failed"}[3m]) > 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot store snapshots"
          action: "free space on the disk of its data directory, or make it writable"
          runbook: docs/operation/alerts.md#weirsnapshotsmissing

      - alert: WeirFilesDamaged
        expr: rate_limiter_damaged_files > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has found damaged files at its start, so counts or limits may be missing"
          action: "check the disk, and restore a backup if counts or limits are missing. Then delete these files"
          runbook: docs/operation/alerts.md#weirfilesdamaged

      - alert: WeirRolloutReverted
        expr: max by (job, namespace, of) (rate_limiter_rollout_info{state="reverted"}) unless max by (job, namespace, of) (rate_limiter_rollout_info{state="reverted"} offset 1h)
        labels: { severity: info }
        annotations:
          summary: The new limits of {{ $labels.of }} refused too much and were reverted
          action: 'compare both groups with "weir rollout status", and try higher limits'
          runbook: docs/operation/alerts.md#weirrolloutreverted

      - alert: WeirRefusalsUnusual
        # Three times as many refusals as a day ago; or more than 10 % of the checks, unless this was so a day
        # ago. Those of blocked keys are intended.
        expr: >-
          (
            sum by (job, namespace, rule) (rate(rate_limiter_denials_total{reason!="blocked"}[10m]))
              > 3 * sum by (job, namespace, rule) (rate(rate_limiter_denials_total{reason!="blocked"}[10m] offset 1d))
            or
            sum by (job, namespace, rule) (rate(rate_limiter_denials_total{reason!="blocked"}[10m]))
              > 0.1 * sum by (job, namespace, rule) (rate(rate_limiter_checks_total[10m]))
            unless
            sum by (job, namespace, rule) (rate(rate_limiter_denials_total{reason!="blocked"}[10m] offset 1d))
              > 0.1 * sum by (job, namespace, rule) (rate(rate_limiter_checks_total[10m] offset 1d))
          ) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.rule }} refuses {{ $value | humanize }} checks per second, many more than a day ago"
          action: 'find out who is refused with "weir top", and whether that is right'
          runbook: docs/operation/alerts.md#weirrefusalsunusual

      - alert: WeirLatencyHigh
        expr: histogram_quantile(0.99, sum by (job, namespace, le) (rate(rate_limiter_latency_seconds_bucket[5m]))) > 0.005
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "One in a hundred checks takes longer than {{ $value | humanizeDuration }}"
          action: 'look for slow nodes with "weir doctor", and for large batches'
          runbook: docs/operation/alerts.md#weirlatencyhigh

      - alert: WeirOverloaded
        # Requests with a low priority are meant to be refused.
        expr: >-
          sum by (job, namespace, instance) (
            rate(rate_limiter_shed_requests_total{priority!="low"}[3m])
            or rate(rate_limiter_shed_total{reason="connections"}[3m])
          ) > 0
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is overloaded and refuses requests unread"
          action: "give the node more CPU time: peers route around a slow node, and then suspect it"
          runbook: docs/operation/alerts.md#weiroverloaded

      - alert: WeirStranger
        expr: rate(rate_limiter_unauthorized_total{reason="wrong"}[5m]) > 0 or rate(rate_limiter_peers_distrusted_total[5m]) > 0
        labels: { severity: warning }
        annotations:
          summary: Somebody tries to reach {{ $labels.instance }} without the right key or token
          action: "give outdated clients the current token; otherwise find out who asks"
          runbook: docs/operation/alerts.md#weirstranger
