/**
 * The rules of `weir dev`, also a first example of the format: one high limit, one that is easy
 * to reach, and plans.
 */
export const DEMO_RULES = `version: 1
rules:
  # 100 tokens a second, at most 100 at once.
  - name: demo
    limits: [{ rate: 100/s, burst: 100 }]
    # Each node answers at once until a key has used a quarter of its burst.
    overshoot: 25%
  # Five tries, then one every twelve minutes.
  - name: login
    limits: [{ rate: 5/h, burst: 5 }]
    # The sides of a network split divide the tries.
    on_partition: share
  # The check names the plan. A customer's use stays when the plan changes.
  - name: plans
    tier: '{descriptor.plan}'
    tier_default: free
tiers:
  free: { limits: [{ rate: 100/month }] }
  premium: { limits: [{ rate: 10000/month }] }
`
