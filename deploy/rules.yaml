version: 1
# In a network split, only keys that run into their limit get a share of it.
defaults: { on_partition: fair }
rules:
  # 100 tokens a second, at most 100 at once.
  - name: demo
    limits: [{ rate: 100/s, burst: 100 }]
    # Each node answers at once until a key has used a quarter of its burst.
    overshoot: 25%
  # Five tries, then one every twelve seconds.
  - name: login
    limits: [{ rate: 5/m, burst: 5 }]
    # The sides of a split divide the tries.
    on_partition: share
