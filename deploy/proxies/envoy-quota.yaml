# Envoy reports its usage to Weir, and enforces its share of each limit without a call.
# Explained in docs/applications/envoy-quotas.md.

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
                route_config:
                  virtual_hosts:
                    - name: app
                      domains: ["*"]
                      routes: [{ match: { prefix: / }, route: { cluster: app } }]
                http_filters:
                  # All that this Envoy admits, also before the first assignment of a user.
                  - name: envoy.filters.http.local_ratelimit
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.local_ratelimit.v3.LocalRateLimit
                      stat_prefix: all_users
                      token_bucket: { max_tokens: 10000, tokens_per_fill: 10000, fill_interval: 1s }
                      filter_enabled: { default_value: { numerator: 100 } }
                      filter_enforced: { default_value: { numerator: 100 } }
                  # Envoy cannot receive a quota for an id that is not UTF-8, and would admit all its
                  # requests. This copies x-user to x-quota-user, and encodes such a value.
                  - name: envoy.filters.http.lua
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.lua.v3.Lua
                      default_source_code:
                        inline_string: |
                          local HIGH, NEXT = "[\128-\255]", "[\128-\191]"
                          local CHARACTERS = {
                            "[\194-\223]" .. NEXT,
                            "\224[\160-\191]" .. NEXT,
                            "[\225-\236\238\239]" .. NEXT .. NEXT,
                            "\237[\128-\159]" .. NEXT,
                            "\240[\144-\191]" .. NEXT .. NEXT,
                            "[\241-\243]" .. NEXT .. NEXT .. NEXT,
                            "\244[\128-\143]" .. NEXT .. NEXT,
                          }

                          local function is_utf8(text)
                            for _, character in ipairs(CHARACTERS) do
                              if not text:find(HIGH) then break end
                              text = text:gsub(character, ".")
                            end
                            return not text:find(HIGH)
                          end

                          local function encode(text)
                            if is_utf8(text) and not text:find("^~bytes:") then return text end
                            return "~bytes:" .. text:gsub("[%%\128-\255]", function(byte)
                              return ("%%%02X"):format(byte:byte())
                            end)
                          end

                          function envoy_on_request(request)
                            local headers = request:headers()
                            local user = headers:get("x-user")
                            headers:remove("x-quota-user")
                            if user then headers:add("x-quota-user", encode(user)) end
                          end
                  - name: envoy.filters.http.rate_limit_quota
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.rate_limit_quota.v3.RateLimitQuotaFilterConfig
                      domain: shop
                      rlqs_server:
                        envoy_grpc: { cluster_name: weir }
                        # If the node has an access token, write it here.
                        initial_metadata: [{ key: weir-token, value: TOKEN }]
                      bucket_matchers:
                        matcher_list:
                          matchers:
                            # Requests without x-user have no limit. Your authentication must set it.
                            - predicate:
                                single_predicate:
                                  input:
                                    name: user
                                    typed_config:
                                      "@type": type.googleapis.com/envoy.type.matcher.v3.HttpRequestHeaderMatchInput
                                      header_name: x-quota-user
                                  value_match: { safe_regex: { google_re2: {}, regex: .+ } }
                              on_match:
                                action:
                                  name: bucket
                                  typed_config:
                                    "@type": type.googleapis.com/envoy.extensions.filters.http.rate_limit_quota.v3.RateLimitQuotaBucketSettings
                                    bucket_id_builder:
                                      bucket_id_builder:
                                        user:
                                          custom_value:
                                            name: user
                                            typed_config:
                                              "@type": type.googleapis.com/envoy.type.matcher.v3.HttpRequestHeaderMatchInput
                                              header_name: x-quota-user
                                    # Required, but Envoy 1.40 always reports every 5 s.
                                    reporting_interval: 5s
                                    # Until a node has answered the first request of a user. DENY_ALL
                                    # refuses that request. Never use a token_bucket here: Envoy 1.40.2
                                    # then crashes at the second request without an assignment.
                                    no_assignment_behavior:
                                      fallback_rate_limit: { blanket_rule: ALLOW_ALL }
                                    # While no node answers: the limit of each user at each Envoy. After
                                    # the timeout, no_assignment_behavior applies again.
                                    # reuse_last_assignment has no effect in Envoy 1.40.2.
                                    expired_assignment_behavior:
                                      expired_assignment_behavior_timeout: 86400s
                                      fallback_rate_limit:
                                        token_bucket:
                                          { max_tokens: 10, tokens_per_fill: 1, fill_interval: 1s }
                  - name: envoy.filters.http.router
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router
  clusters:
    - name: weir
      type: STRICT_DNS
      connect_timeout: 1s
      typed_extension_protocol_options:
        envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
          "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
          explicit_http_config:
            # Without pings, the stream stays with a node that no longer answers.
            http2_protocol_options: { connection_keepalive: { interval: 2s, timeout: 3s } }
      # Envoy tries one node every 5 s. With health checks, it is a node that runs.
      health_checks:
        - timeout: 1s
          interval: 1s
          no_traffic_interval: 1s
          unhealthy_threshold: 1
          healthy_threshold: 1
          grpc_health_check: { service_name: ratelimit }
      # By default, Envoy applies health checks a second later, and ignores them if most nodes fail.
      common_lb_config: { update_merge_window: 0s, healthy_panic_threshold: { value: 0 } }
      load_assignment:
        cluster_name: weir
        endpoints:
          - lb_endpoints:
              - endpoint:
                  address: { socket_address: { address: 127.0.0.1, port_value: 8081 } }
    - name: app
      type: STRICT_DNS
      load_assignment:
        cluster_name: app
        endpoints:
          - lb_endpoints:
              - endpoint:
                  address: { socket_address: { address: 127.0.0.1, port_value: 3000 } }
