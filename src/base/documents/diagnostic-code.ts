/**
 * Codes of all errors in rules files, test files and node options. They are stable, because scripts
 * and programs rely on them. docs/reference/errors.md has an entry for each. A `warning` is
 * about a valid value that is almost certainly not intended. A `suggestion` is about one that often
 * has a better alternative; only `weir rules check` shows it.
 */
export const DIAGNOSTICS = {
  file_unreadable: 'error',
  file_too_large: 'error',
  yaml_syntax: 'error',
  yaml_unsupported: 'error',
  nested_too_deep: 'error',
  limits_for_envoy: 'error',

  unknown_property: 'error',
  missing_property: 'error',
  duplicate_property: 'error',
  property_alone: 'error',
  wrong_type: 'error',
  unknown_word: 'error',
  malformed_value: 'error',
  out_of_range: 'error',
  empty_value: 'error',
  too_long: 'error',
  duration_too_long: 'error',
  time_malformed: 'error',
  version_unknown: 'error',

  rule_repeated: 'error',
  descriptor_repeated: 'error',
  rule_unknown: 'error',
  rule_name_too_long: 'error',
  limits_and_tier: 'error',
  tier_unknown: 'error',
  override_repeated: 'error',
  too_many_tables: 'error',
  cost_above_burst: 'error',
  needs_an_owner: 'error',
  per_region_misplaced: 'error',
  template_malformed: 'error',
  key_without_variable: 'error',

  rate_malformed: 'error',
  rate_too_large: 'error',
  burst_too_large: 'error',
  window_too_large: 'error',
  algorithm_mismatch: 'error',
  time_zone_unknown: 'error',

  address_malformed: 'error',
  rules_missing: 'error',
  secret_missing: 'error',
  admin_token_missing: 'error',
  tls_incomplete: 'error',
  seeds_without_peers: 'error',
  workers_without_peers: 'error',
  workers_without_room: 'error',

  unquoted_text: 'warning',
  never_matches: 'warning',
  odd_character: 'warning',
  path_not_normal: 'warning',
  limit_redundant: 'warning',
  drain_empties_long_limit: 'warning',
  regions_not_leased: 'warning',
  leases_not_granted: 'warning',
  partition_policy_unused: 'warning',
  delay_not_sent: 'warning',
  limits_beside_tiers: 'warning',
  billing_day_unused: 'warning',
  tier_unused: 'warning',
  override_expired: 'warning',
  override_shadowed: 'warning',
  file_skipped: 'warning',
  variable_unknown: 'warning',
  variable_empty: 'warning',
  time_reversed: 'warning',

  ip_not_grouped: 'suggestion',
  refund_keeps_tokens: 'suggestion',
  paths_exact: 'suggestion',
} as const satisfies Record<string, 'error' | 'warning' | 'suggestion'>

export type DiagnosticCode = keyof typeof DIAGNOSTICS
