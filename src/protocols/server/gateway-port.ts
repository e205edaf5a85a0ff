/**
 * Marks the `/readyz` of a port of envoyproxy/ratelimit. There `weir doctor --ready` asks
 * `/healthcheck`, which also fails while a ready node has no limits.
 */
export const GATEWAY_PORT_HEADER = 'weir-gateway-port'
