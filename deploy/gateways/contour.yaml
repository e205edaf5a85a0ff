# Weir as the rate limit service of Contour. Explained in docs/applications/envoy.md.
# Contour cannot send an access token, so Weir's chart needs `openAccess: true`.
apiVersion: projectcontour.io/v1alpha1
kind: ExtensionService
metadata: { name: weir, namespace: default }
spec:
  protocol: h2c
  services: [{ name: weir-gateways, port: 8081 }]
  timeoutPolicy: { response: 100ms }
---
# Add `rateLimitService` to your configuration of Contour, and restart it.
apiVersion: v1
kind: ConfigMap
metadata: { name: contour, namespace: projectcontour }
data:
  contour.yaml: |
    rateLimitService:
      extensionService: default/weir
      domain: gateway
      enableXRateLimitHeaders: true
      # While no node answers, requests pass. Otherwise they are refused.
      failOpen: true
      defaultGlobalRateLimitPolicy:
        descriptors: [{ entries: [{ remoteAddress: {} }] }]
