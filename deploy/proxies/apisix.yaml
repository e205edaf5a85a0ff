# Weir behind APISIX: add this to the plugins of a route. Explained in docs/applications/proxies.md.
# These settings follow APISIX's documentation, and are not tested.

forward-auth:
  uri: http://127.0.0.1:8080/v1/forward-auth?deny_status=429
  request_headers: [Authorization] # the header fields that your rules use
  # If the node has an access token:
  # extra_headers: { Weir-Token: TOKEN }
  client_headers: [RateLimit, RateLimit-Policy, Retry-After, Content-Type]
  timeout: 400 # for the connection and for the answer; the default is 3 s for each
  status_on_error: 503 # the default is 403
  # While no node answers, requests are refused. To let them pass instead:
  # allow_degradation: true
