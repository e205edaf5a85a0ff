# Old and new pods read these rules during an upgrade, so the previous release must accept them.
version: 1
rules:
  # 100 tokens a second, at most 100 at once.
  - name: demo
    limits: [{ rate: 100/s, burst: 100 }]
    # If a rule tolerates a few extra requests, this saves most checks the wait for another node:
    # overshoot: 25%
  # Five tries, then one every twelve seconds.
  - name: login
    limits: [{ rate: 5/m, burst: 5 }]
    # The sides of a split divide the tries.
    on_partition: share
