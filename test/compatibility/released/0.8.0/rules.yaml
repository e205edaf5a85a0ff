version: 1
defaults: { algorithm: token-bucket, mode: enforce, on_partition: majority, partition_weights: nodes, headers: both, loose_paths: true }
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
    decided_by: local
  - name: leased
    limits: [{ rate: 1000/s }]
    leases: true
    on_partition: share
    partition_weights: demand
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
    billing_day: "2025-11-20T00:30+01:00[Europe/Berlin]"
  - { rule: monthly, key: vip, limits: [{ rate: 2000/month }] }
  - { rule: office, key: 192.0.2.0/28, limits: [{ rate: 0/d }], expires: 2038-12-31 }
  - rule: per-api-key
    key: acme-*
    limits: [{ rate: 5000/m, burst: 500 }]
    expires: 2038-12-31T00:00:00Z
    reason: launch
  - { rule: hourly, key: partner, limits: unlimited }
