# Weir as the rate limit service of Istio's ingress gateway. Explained in docs/applications/envoy.md.
apiVersion: networking.istio.io/v1alpha3
kind: EnvoyFilter
metadata: { name: weir, namespace: istio-system }
spec:
  workloadSelector: { labels: { istio: ingressgateway } }
  configPatches:
    - applyTo: CLUSTER
      match: { context: GATEWAY }
      patch:
        operation: ADD
        value:
          name: weir
          type: STRICT_DNS
          connect_timeout: 1s
          typed_extension_protocol_options:
            envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
              "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
              explicit_http_config: { http2_protocol_options: {} }
          health_checks:
            - timeout: 0.5s
              interval: 0.5s
              no_traffic_interval: 0.5s
              unhealthy_threshold: 1
              healthy_threshold: 1
              grpc_health_check: { service_name: ratelimit }
          common_lb_config: { update_merge_window: 0s, healthy_panic_threshold: { value: 0 } }
          # By default, Envoy ejects at most 10 % of the nodes: of three nodes, none.
          outlier_detection:
            { consecutive_5xx: 5, interval: 0.5s, base_ejection_time: 1s, max_ejection_percent: 50 }
          load_assignment:
            cluster_name: weir
            endpoints:
              - lb_endpoints:
                  - endpoint:
                      address:
                        socket_address:
                          address: weir-gateways.default.svc.cluster.local
                          port_value: 8081
    - applyTo: HTTP_FILTER
      match:
        context: GATEWAY
        listener:
          filterChain:
            filter:
              name: envoy.filters.network.http_connection_manager
              subFilter: { name: envoy.filters.http.router }
      patch:
        operation: INSERT_BEFORE
        value:
          name: envoy.filters.http.ratelimit
          typed_config:
            "@type": type.googleapis.com/envoy.extensions.filters.http.ratelimit.v3.RateLimit
            domain: gateway
            rate_limits: [{ actions: [{ remote_address: {} }] }]
            enable_x_ratelimit_headers: DRAFT_VERSION_03
            # While no node answers, requests pass. To refuse them with 500 instead:
            # failure_mode_deny: true
            rate_limit_service:
              grpc_service:
                envoy_grpc: { cluster_name: weir }
                # Write the access token here: `data.token` of the nodes' Secret.
                initial_metadata: [{ key: weir-token, value: TOKEN }]
                # If a node has died, asks the next one. Keep max_interval above the filter's timeout.
                retry_policy:
                  retry_on: connect-failure
                  num_retries: 2
                  retry_back_off: { base_interval: 0.002s, max_interval: 10s }
              transport_api_version: V3
