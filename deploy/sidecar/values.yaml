# An autoscaled application with Weir as its sidecar: docs/operation/kubernetes.md#autoscaled-applications.
# It needs Kubernetes 1.30, and the Metrics Server for the autoscaler.

# Your application. It finds its sidecar at WEIR_URL.
image: shop:local
minReplicas: 3
maxReplicas: 100

# The values of Weir's chart.
weir:
  image: { repository: weir, tag: local }
  mode: sidecar
  secretName: weir-cluster-key
  sidecar:
    # The Service leads to the first one.
    applicationPorts: [8080]
    port: 8085
  resources:
    requests: { cpu: 100m, memory: 256Mi }
    # Room for peaks. A CPU limit would delay checks.
    limits: { memory: 512Mi }
  env:
    # For each rule. 256Mi hold about 100,000 keys in all: docs/operation/overload.md#sizing.
    # A monthly quota needs room for three keys for each customer.
    WEIR_KEYS_MAX: 100000
  rules:
    version: 1
    defaults: { on_partition: fair }
    rules:
      - name: per-user
        limits: [{ rate: 100/m, burst: 20 }]
        overshoot: 1/node
