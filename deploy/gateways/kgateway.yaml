# Weir as the rate limit service of kgateway's gateway `http`. Explained in docs/applications/envoy.md.
# kgateway cannot send an access token, so Weir's chart needs `openAccess: true`.
apiVersion: gateway.kgateway.dev/v1alpha1
kind: GatewayExtension
metadata: { name: weir, namespace: default }
spec:
  type: RateLimit
  rateLimit:
    domain: gateway
    grpcService: { backendRef: { name: weir-gateways, port: 8081 } }
    xRateLimitHeaders: DraftVersion03
    # While no node answers, requests pass. Otherwise they are refused.
    failOpen: true
---
apiVersion: gateway.kgateway.dev/v1alpha1
kind: TrafficPolicy
metadata: { name: weir, namespace: kgateway-system }
spec:
  targetRefs: [{ group: gateway.networking.k8s.io, kind: Gateway, name: http }]
  rateLimit:
    global:
      extensionRef: { name: weir, namespace: default }
      descriptors: [{ entries: [{ type: RemoteAddress }] }]
