# Weir behind Envoy's ext_authz. Explained in docs/applications/proxies.md.

static_resources:
  listeners:
    - name: clients
      address: { socket_address: { address: 127.0.0.1, port_value: 8000 } }
      filter_chains:
        - filters:
            - name: envoy.filters.network.http_connection_manager
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: clients
                # Adds the client's address to X-Forwarded-For. Otherwise clients could choose theirs.
                use_remote_address: true
                # Removes what the client says. Its X-Forwarded-For counts if its own address is a trusted
                # proxy, and it must not choose its priority or an access token.
                early_header_mutation_extensions:
                  - name: envoy.http.early_header_mutation.header_mutation
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.http.early_header_mutation.header_mutation.v3.HeaderMutation
                      mutations:
                        - remove: x-forwarded-for
                        - remove: weir-priority
                        - remove: weir-compare
                        - remove: weir-token
                route_config:
                  virtual_hosts:
                    - name: app
                      domains: ["*"]
                      routes: [{ match: { prefix: / }, route: { cluster: app } }]
                http_filters:
                  - name: envoy.filters.http.ext_authz
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthz
                      transport_api_version: V3
                      # Rules can use any header field.
                      allowed_headers: { patterns: [{ safe_regex: { regex: .* } }] }
                      http_service:
                        server_uri: { uri: "http://127.0.0.1:8080", cluster: weir, timeout: 0.75s }
                        path_prefix: /v1/ext-authz
                        # If the node has an access token, give it to Envoy in this variable.
                        authorization_request:
                          headers_to_add: [{ key: weir-token, value: "%ENVIRONMENT(WEIR_TOKEN)%" }]
                        authorization_response:
                          allowed_client_headers_on_success:
                            patterns: [{ exact: ratelimit }, { exact: ratelimit-policy }]
                      status_on_error: { code: ServiceUnavailable }
                      # While no node answers, requests are refused with 503. To let them pass instead:
                      # failure_mode_allow: true
                  - name: envoy.filters.http.router
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router
  clusters:
    - name: weir
      type: STRICT_DNS
      connect_timeout: 0.25s
      typed_extension_protocol_options:
        envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
          "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
          explicit_http_config: { http_protocol_options: {} }
          # Shorter than the node's 72 s, so that no request meets a connection that closes.
          common_http_protocol_options: { idle_timeout: 30s }
      load_assignment:
        cluster_name: weir
        endpoints:
          - lb_endpoints:
              - endpoint:
                  address: { socket_address: { address: 127.0.0.1, port_value: 8080 } }
    - name: app
      type: STRICT_DNS
      load_assignment:
        cluster_name: app
        endpoints:
          - lb_endpoints:
              - endpoint:
                  address: { socket_address: { address: 127.0.0.1, port_value: 3000 } }
