version: 1
rules:
  - { name: local-bucket, limits: [{ rate: 1000/d }], decided_by: local }
  - { name: local-long, limits: [{ rate: 1000/30d }], decided_by: local }
  - { name: local-changed, limits: [{ rate: 1000/30d }], decided_by: local }
  - { name: weighted, limits: [{ rate: 1000/month }], on_partition: share, partition_weights: demand }
overrides:
  - { rule: local-long, key: vip, limits: [{ rate: 2000/30d }] }
