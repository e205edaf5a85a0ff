/** What the samples of a release are made of, and what the tests expect to find in them. */

/** The name of the cluster whose node wrote `identity.key` and the first reservation. */
export const CLUSTER_NAME = 'payments'

/** 2026-01-15, 12:00 UTC: a node called `first` admits checks and writes a snapshot. */
export const FIRST_MS = Date.UTC(2026, 0, 15, 12)
/** Ten minutes later a node called `second` reads it, admits more checks and writes the sample. */
export const SECOND_MS = FIRST_MS + 600_000

/** Numbers of members. Each ring consists of the first members of one list. */
export const RING_SIZES = [1, 3, 7, 17, 48]
/** Length of the preference lists: as many nodes hold a key in a large cluster. */
export const PREFERENCE_COUNT = 3
/** Capacities of the first members, in the rings that have any. 16 is the maximum. */
export const CAPACITIES = [2, 1, 16, 3]

/** Rules and keys whose hashes are frozen. */
export const KEYS: readonly (readonly [rule: string, key: string])[] = [
  ['hourly', 'alice'],
  ['hourly', 'bob'],
  ['hourly', '__proto__'],
  ['hourly', 'constructor'],
  ['hourly', ''],
  ['hourly', 'a'],
  ['hourly', 'ab'],
  ['hourly', 'abc'],
  ['hourly', 'abcd'],
  ['hourly', ' alice'],
  ['hourly', 'Alice'],
  ['hourly', '\0'],
  ['hourly', '\0\0'],
  ['hourly', 'größe'],
  ['hourly', 'gro\u0308ße'],
  ['hourly', '東京'],
  ['hourly', '😀'],
  ['hourly', '\ud83d'],
  ['hourly', '\ude00'],
  ['hourly', '192.0.2.1'],
  ['hourly', '2001:db8::/64'],
  ['hourly', 'x'.repeat(127)],
  ['hourly', 'x'.repeat(128)],
  ['hourly', 'x'.repeat(256)],
  ['hourly', 'ü😀'.repeat(500)],
  ['daily', 'alice'],
  ['hourl', 'yalice'],
  ['__proto__', 'alice'],
  ['', 'alice'],
  ['', ''],
  ['~settled', 'alice'],
  ['per-api-key@acme-*', 'acme-1'],
]

/** A billing day as Java's `ZonedDateTime` prints it. In UTC it is a day earlier. */
export const ZONED_DAY = '2025-11-20T00:30+01:00[Europe/Berlin]'

/** Rules with every property of the format. Snapshots hold limits of more than a minute. */
export const RULES = `version: 1
defaults: { algorithm: token-bucket, mode: enforce, on_partition: share, headers: both, loose_paths: true }
tiers:
  suspended: { limits: [{ rate: 0/s }] }
  trial: { limits: [{ rate: 100/month }] }
  free: { limits: [{ rate: 100/m, burst: 20 }] }
  premium: { limits: [{ rate: 1000/m, burst: 200 }, { rate: 100000/d }] }
rules:
  - name: hourly
    description: one token a minute
    limits: [{ rate: 60/h, burst: 60 }]
  - name: daily
    limits: [{ rate: 100/d, algorithm: sliding-window }]
  - name: monthly
    limits: [{ rate: 1000/month, timezone: Europe/Berlin }]
  - name: first-hit
    limits: [{ rate: 20/h, algorithm: fixed-window, opens: first-hit }]
  - name: jobs
    limits: [{ algorithm: concurrency, count: 5, expires: 2h }]
  - name: shaped
    limits: [{ rate: 10/s, burst: 5, algorithm: leaky-bucket }]
    headers: none
    leases: false
  - name: shared
    limits: [{ rate: 1000/s }]
    overshoot: 25%
    on_partition: fair
  - name: leased
    limits: [{ rate: 1000/s }]
    leases: true
    on_partition: share
  - name: per-api-key
    match: { method: [GET, POST], path: /v1/**, host: "*.example", descriptor: { region: eu } }
    key: "{header.x-api-key}"
    on_missing_key: "{ip/24,64}"
    tier: "{descriptor.plan}"
    tier_default: free
    cost: 2
  - name: login
    match: { method: POST, path: /login }
    key: "{ip}"
    on_missing_key: skip
    limits: [{ rate: 5/10s, burst: 5 }, { rate: 30/h, algorithm: sliding-window }]
    mode: shadow
    drain_on_deny: true
    block: 5m
  - name: internal
    match: { path: /health }
    key: "{ip}"
    limits: unlimited
  - name: per-plan
    limits: [{ rate: 1000/month }]
    limits_from_request: true
    priority: low
  - name: office
    match: { ip: [192.0.2.0/24, "2001:db8::/32"], path: /Reports }
    loose_paths: false
    key: "{ip}"
    limits: [{ rate: 100/m }]
  - name: gateway
    match: { domain: edge, descriptor: { tenant: "*" } }
    key: "{descriptor.tenant}"
    limits: [{ rate: 100/m }]
    priority: normal
  - name: worldwide
    limits: [{ rate: 1000/s }]
    regions: lease
    headers: draft-12
  - name: regional
    limits: [{ rate: 100/m, per: region }]
  - name: nested
    limits: [{ rate: 1000/h }, { rate: 500/h, per: region }]
  - name: plans
    tier: trial
    tier_default: trial
  - name: exports
    limits: [{ rate: 100/month }, { algorithm: concurrency, count: 100, expires: 2h }]
  - name: shop
    limits: [{ rate: 2000/s, burst: 200 }]
    adapt: { down_to: 40%, when: { latency_p95: 500ms, errors: 5% }, mode: shadow }
  - name: billed
    tier: "{descriptor.plan}"
    tier_default: trial
    tiers_count: together
    billing_day: "{descriptor.since}"
  - name: tolerant
    limits: [{ rate: 1000/month }]
    overshoot: 11
  - name: tolerant-share
    limits: [{ rate: 100/m }]
    overshoot: 10%
  - name: fair
    limits: [{ rate: 1000/month }]
    on_partition: fair
  - name: per-node
    limits: [{ rate: 1000/month }]
    overshoot: 1/node
    on_partition: fair
  - name: limits
    limits: [{ rate: 100/m }]
    limits_from_request: true
overrides:
  - rule: billed
    key: in-file
    limits: [{ rate: 100/month }]
    billing_day: "${ZONED_DAY}"
  - { rule: monthly, key: vip, limits: [{ rate: 2000/month }] }
  - { rule: office, key: 192.0.2.0/28, limits: [{ rate: 0/d }], expires: 2038-12-31 }
  - rule: per-api-key
    key: acme-*
    limits: [{ rate: 5000/m, burst: 500 }]
    expires: 2038-12-31T00:00:00Z
    reason: launch
  - { rule: hourly, key: partner, limits: unlimited }
`

/**
 * Limits that operators set at the first node. Their months are those of UTC, so what is left of them
 * does not depend on the time.
 */
export const SET_LIMITS = [
  { rule: 'monthly', key: 'acme', limits: [{ rate: '4000/month' }], reason: 'trial' },
  { rule: 'monthly', key: 'spammer', limits: [{ rate: '0/s' }], expires: '2038-12-31T00:00:00Z' },
  { rule: 'shaped', limits: [{ rate: '20/s' }] },
  { tier: 'premium', limits: [{ rate: '2000/m' }] },
  { name: 'uploads', key: '{ip}', limits: [{ rate: '10/month' }] },
] as const
/** Replaces the first one, at the second node. */
export const CHANGED_LIMIT = { ...SET_LIMITS[0], limits: [{ rate: '5000/month' }], reason: 'plan' }
/** Set for a key that has used its tier before. */
export const LIMIT_BESIDE_TIER = { rule: 'plans', key: 'acme', limits: [{ rate: '120/month' }] }
/** Applies to some keys first. */
export const ROLLOUT = { rule: 'leased', limits: [{ rate: '2000/s' }], observe: '1h' } as const
/** Set at a node that stores only hashes of keys. */
export const HASHED_LIMIT = { rule: 'monthly', key: 'acme', limits: [{ rate: '7000/month' }] }
/** The limits that a client sends for the rule `per-plan`. */
export const SENT_LIMITS = [{ rate: '500/month' }]

/** A customer whose quota of 100 renews on the 20th of each month. */
export const CUSTOMER = {
  rule: 'billed',
  key: 'acme',
  descriptor: (name: string) => (name === 'since' ? '2025-11-20' : undefined),
}
/** What that customer has used, by the form in which a node stores it. */
export const CUSTOMER_USE = { restored: 7, summarised: 32, reserved: 10 }

/** What the key `dated` has used of the rule `monthly`. `FIRST_MS` is on a Thursday. */
export const DATED_USE = {
  lastMonth: { daysAgo: 20, cost: 400 },
  lastWeek: { daysAgo: 7, cost: 100 },
  thisWeek: { daysAgo: 2, cost: 20 },
  today: { daysAgo: 0, cost: 3 },
} as const

/** Both are for one key. The second one is revoked. */
export const GRANTS = [
  { rule: 'monthly', key: 'buyer', id: 'order-1', amount: 50 },
  { rule: 'monthly', key: 'buyer', id: 'order-2', amount: 7 },
] as const

/** A key and a pattern get these limits in this order. Each interrupts the one before. */
export const ENDING_LIMITS = ['acme', 'team-*'].flatMap((key) => [
  { rule: 'monthly', key, limits: [{ rate: '50/month' }] },
  { rule: 'monthly', key, limits: [{ rate: '80/month' }], expires: '2026-01-15T16:00:00Z' },
  { rule: 'monthly', key, limits: [{ rate: '0/s' }], expires: '2026-01-15T14:00:00Z' },
])

/** Set at run time. */
export const ZONED_LIMIT = {
  rule: 'billed',
  key: 'at-run-time',
  limits: [{ rate: '100/month' }],
  billing_day: ZONED_DAY,
}
/** Keys that get that billing day from the rules file, from an operator, and from their checks. */
export const ZONED_USE = [
  { rule: 'billed', key: 'in-file', cost: 11 },
  { rule: 'billed', key: 'at-run-time', cost: 12 },
  {
    rule: 'billed',
    key: 'in-check',
    cost: 13,
    descriptor: (name: string) => (name === 'since' ? ZONED_DAY : undefined),
  },
] as const
/** Under `on_partition: fair` and `overshoot: 1/node`. */
export const FLEET_USE = [
  { rule: 'fair', key: 'alice', cost: 14 },
  { rule: 'per-node', key: 'alice', cost: 15 },
] as const

/** Three days before the others, a node stores usage. Its minutes are later added up to hours. */
export const EARLIER_MS = FIRST_MS - 3 * 86_400_000
/** When `history.json` was read from the timeline and the usage files. */
export const HISTORY_MS = SECOND_MS + 300_000
/** The requests whose answers `history.json` has. */
export const HISTORY_URLS = [
  '/api/v1/events?since=7d&limit=500',
  '/api/v1/usage?rule=hourly&key=alice&since=7d',
  '/api/v1/usage?rule=hourly&key=alice&since=1h',
  '/api/v1/usage?rule=hourly&key=größe&since=7d',
  '/api/v1/usage/peaks?rule=hourly&per=hour&since=7d',
]
