/** The name and the help text of every metric. docs/reference/metrics.md says more about each. */
export const METRIC_TEXTS = {
  rate_limiter_latency_seconds:
    'Time from a parsed request to its decision; a batch is one observation.',
  rate_limiter_checks_total:
    'Number of checks. It includes reservations, checks with cost 0, and checks that other nodes decided.',
  rate_limiter_denials_total: 'Number of denied checks.',
  rate_limiter_adjustments_total:
    'Number of refunds, penalties, reservations, settlements and resets.',
  rate_limiter_inexact_answers_total: 'Number of answers that may admit more than the limit.',
  rate_limiter_overshoot_bound_tokens:
    'Tokens that may have been admitted above the limit of a key in the last minute.',
  rate_limiter_overshoot_forwards_total:
    'Number of checks that were forwarded to an owner, although their rule has an overshoot.',
  rate_limiter_region_checks_total:
    'Number of checks, by whether they had to wait for another region. A fallback for an owner in another region counts as elsewhere.',
  rate_limiter_start_problem:
    'What keeps this node, or a new one with the same files, from starting or joining; always 1.',
  rate_limiter_sidecar_ready:
    'Whether this node is ready, and takes checks only from its own machine or pod.',
  rate_limiter_keys: 'Number of keys in the tables.',
  rate_limiter_used_ratio:
    'The highest share of its limit that a key has in use, of a sample of keys. Above 1, the nodes have admitted more than the limit, or a key has debts.',
  rate_limiter_peers: 'Number of other members by state.',
  rate_limiter_partition_weight: 'Share of the limits that this node may use in a split.',
  rate_limiter_member_info:
    'The release and the protocol version of each node in the ring; always 1.',
  rate_limiter_member_region_info: 'The region of each node in the ring that has one; always 1.',
  rate_limiter_held_parts: 'Number of allotments that this node holds.',
  rate_limiter_divided_keys: 'Number of keys of which this node has issued allotments.',
  rate_limiter_clock_error_seconds:
    "How far this node's time is behind its wall clock; negative if it is ahead.",
  rate_limiter_clock_offset_seconds: 'Offset of the clock of a peer; positive if it is ahead.',
  rate_limiter_forward_seconds: 'Time from sending a check to a peer to its answer.',
  rate_limiter_forward_total: 'Number of checks that were forwarded to a peer.',
  rate_limiter_gossip_messages_total: 'Number of gossip frames.',
  rate_limiter_gossip_bytes_total: 'Size of gossip frames in bytes.',
  rate_limiter_fallbacks_total:
    'Number of checks that this node decided in place of the owner of the key. hop_limit: forwarded too often; unknown_rule: the owner lacks the rule; backlog: too many checks wait for peers; not_in_ring: this node joins or leaves; deadline: the owner did not answer within the timeout of the client.',
  rate_limiter_malformed_frames_total: 'Number of invalid frames from peers, which are ignored.',
  rate_limiter_snapshots_total: 'Number of scheduled snapshots of slow limits.',
  rate_limiter_snapshots_refused_total:
    'Number of snapshots that were not usable at the start. version: from another version of Weir; foreign: another cluster key or cluster name; future: the clock was set back.',
  rate_limiter_snapshot_timestamp_seconds:
    'Time of the data in the snapshot on disk, in seconds since 1970; 0 without a snapshot.',
  rate_limiter_damaged_files:
    'Number of damaged snapshots and logs of limits in the data directory, until they are deleted.',
  rate_limiter_rollout_info: 'The last rollout of a rule or tier with its state; always 1.',
  rate_limiter_rollout_checks: 'Number of checks on all nodes that a rollout compares.',
  rate_limiter_rollout_share:
    'Share of these checks that were refused, failed or slow. failed: the owner did not decide in time; slow: above 10 ms.',
  rate_limiter_adaptive_ratio:
    'Share of the limits of a rule with adapt that applies, or would apply in shadow mode.',
  rate_limiter_quota_requests_total: 'Requests that gateways have decided by their quotas.',
  rate_limiter_quota_dropped_total:
    'Reports of buckets that got no quota, because the node has too many.',
  rate_limiter_quota_follow_seconds:
    'Time from the report of a higher demand until the gateway has its share.',
  rate_limiter_quota_unused_ratio:
    'Share of the assigned rates that gateways have not used in their last reports.',
  rate_limiter_client_failures_total:
    'Number of checks that clients have decided by their option onFailure. They report them when a node answers again.',
  rate_limiter_unknown_rule_checks_total:
    'Number of checks that name a rule which this node lacks. A series ends five minutes after its last check.',
  rate_limiter_untrusted_proxy_requests_total:
    'Number of requests that applications have limited by the address of a proxy which they do not trust.',
  rate_limiter_comparisons_total:
    'Number of checks that another limiter has decided too, by both decisions.',
  rate_limiter_config_reloads_total: 'Number of reloads of the rules.',
  rate_limiter_config_last_reload_successful: 'Whether the last reload of the rules succeeded.',
  rate_limiter_config_info: 'Version of the enforced rules.',
  rate_limiter_shed_total:
    'Number of requests and connections that were rejected because of overload.',
  rate_limiter_shed_requests_total:
    'Number of requests that were rejected because the event loop lagged, by their priority.',
  rate_limiter_shed_tenants_total:
    'Number of requests that were rejected because the event loop lagged and their tenant used more than its share.',
  rate_limiter_unauthorized_total:
    'Number of requests to the admin and data servers, and of commands of Redis clients, without a valid token.',
  rate_limiter_counts_refused_total:
    'Number of counts from peers that were rejected. expired: too old to matter; foreign: no place for this rule or key; future: from a clock more than a second ahead; violations: in the name of another node, or above a limit, which should only happen while rules differ.',
  rate_limiter_peers_distrusted_total:
    'Number of times that a peer was blocked temporarily because of invalid frames.',
  rate_limiter_keys_evicted_total: 'Number of keys that were evicted from full tables.',
  rate_limiter_ring_changes_total: 'Number of changes of the ring members.',
  rate_limiter_hand_overs_aborted_total:
    'Number of leaving peers whose counts did not all arrive at this node, or did not fit. A peer that ends too early is not counted while all nodes hold all keys.',
  rate_limiter_copies_lost: '1 if some keys may have lost all copies of their counts.',
  rate_limiter_refused: '1 if other nodes have refused this one for 5 s, so that it is not ready.',
  rate_limiter_log_lines_lost_total: 'Number of lines that could not be written to the log.',
  rate_limiter_internal_errors_total:
    'Number of defects that a node inside an application has survived.',
  rate_limiter_event_loop_lag_seconds: 'Lag of each tick of the node.',
  rate_limiter_events_total: 'Number of events in the cluster that this node has noticed.',

  // The names of envoyproxy/ratelimit.
  ratelimit_service_rate_limit_total_hits: 'Number of hits.',
  ratelimit_service_rate_limit_over_limit: 'Number of hits above their limit.',
  ratelimit_service_rate_limit_near_limit: 'Number of hits above 80 % of their limit.',
  ratelimit_service_rate_limit_within_limit:
    'Number of hits of calls that did not exceed the limit.',
  ratelimit_service_rate_limit_shadow_mode: 'Number of hits above a limit in shadow mode.',
  ratelimit_service_response_time_seconds: 'Time to answer a call of a gateway.',
  ratelimit_service_total_requests: 'Number of calls of gateways.',
  ratelimit_service_should_rate_limit_error: 'Number of calls of gateways that were errors.',
  ratelimit_service_config_load_success:
    'Number of times that limits were read with this result: success.',
  ratelimit_service_config_load_error:
    'Number of times that limits were read with this result: error.',
} as const

export type MetricName = keyof typeof METRIC_TEXTS
