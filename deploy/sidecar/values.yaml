# An autoscaled application with Weir as its sidecar: docs/start/api-on-kubernetes.md.
# It needs Kubernetes 1.30, and the Metrics Server for the autoscaler.

# Your application. It finds its sidecar at WEIR_URL.
image: shop:local
# Its port. Default: the first of `weir.sidecar.applicationPorts`, or else 8080.
# port: 3000
minReplicas: 3
# A deployment adds up to three tenths, which start or end. Weir supports 100 sidecars.
maxReplicas: 75

# The values of Weir's chart.
weir:
  image: { repository: weir, tag: local }
  mode: sidecar
  secretName: weir-cluster-key
  sidecar:
    # The application starts after this time, even if its sidecar cannot join or has no valid rules.
    waitSeconds: 30
    # It leaves 8080 to the application.
    port: 8085
  # If your pods have a network policy, set `enabled: true` and `sidecar.applicationPorts: []`, so that
  # sidecars reach each other: docs/operation/kubernetes.md#network-policies.
  networkPolicy: { enabled: false }
  resources:
    requests: { cpu: 100m, memory: 256Mi }
    # Room for peaks. A CPU limit would delay checks.
    limits: { memory: 512Mi }
  env:
    # For each rule. 256Mi hold about 100,000 keys in all: docs/operation/overload.md#sizing.
    # A monthly quota needs room for three keys for each customer.
    WEIR_KEYS_MAX: 100000
  # Give your rules as `weir.rules` in a file of your own, or with --set-file weir.rules=rules.yaml.
  # Do not write them here if another file may have rules, too: Helm merges the two.
  # A quota, such as 1000/month, needs `backups` or `acceptQuotaLoss`: docs/operation/backups.md#in-kubernetes.
  # Without rules, those of templates/_rules.tpl apply.
