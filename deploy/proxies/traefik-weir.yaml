# Weir behind Traefik's forwardAuth. Explained in docs/applications/proxies.md.

http:
  routers:
    app:
      entryPoints: [clients]
      rule: PathPrefix(`/`)
      middlewares: [own-headers, weir, no-token]
      service: app
    weir:
      entryPoints: [weir]
      rule: PathPrefix(`/`)
      service: weir
      # While no node answers, requests are refused with 502 to 504. To let them pass instead:
      # middlewares: [pass]

  middlewares:
    # Clients must not choose their priority.
    own-headers:
      headers:
        customRequestHeaders:
          Weir-Priority: ""
          Weir-Compare: ""
          # If the node has an access token, give it to Traefik in this variable.
          Weir-Token: '{{ env "WEIR_TOKEN" }}'
    # Keeps it from the app.
    no-token:
      headers: { customRequestHeaders: { Weir-Token: "" } }
    weir:
      forwardAuth:
        # Without this query, Traefik sends the client's, which could choose a rule.
        address: http://127.0.0.1:8079/v1/forward-auth?deny_status=429
    pass:
      errors: { status: [500-599], statusRewrites: { 500-599: 200 }, service: ping@internal }

  services:
    app:
      loadBalancer: { servers: [{ url: "http://127.0.0.1:3000" }] }
    weir:
      loadBalancer: { servers: [{ url: "http://127.0.0.1:8080" }], serversTransport: weir }

  serversTransports:
    weir:
      forwardingTimeouts:
        dialTimeout: 250ms
        responseHeaderTimeout: 500ms
        # Shorter than the node's 72 s, so that no request meets a connection that closes.
        idleConnTimeout: 30s
