import { parse } from 'yaml'
import { example } from '../manual/page-examples.ts'

const MANUAL = 'docs/applications/envoy.md'
const FILTERS = 'type.googleapis.com/envoy.extensions.filters'

export interface EnvoyPorts {
  readonly clients: number
  readonly admin: number
  readonly upstream: number
  /** The `--rls` listeners of the nodes. */
  readonly nodes: readonly number[]
}

/**
 * Limits each user. The header `x-user` names the user. The upstream is a second listener of the
 * same Envoy.
 */
export function envoyConfig(
  { clients, admin, upstream, nodes }: EnvoyPorts,
  timeout: string | undefined,
): object {
  const limited = {
    match: { prefix: '/' },
    route: { cluster: 'app', rate_limits: [BY_USER] },
    // Nodes describe each decision that is not exact.
    response_headers_to_add: [
      {
        header: {
          key: 'x-decision',
          value: '%DYNAMIC_METADATA(envoy.filters.http.ratelimit:weir)%',
        },
      },
    ],
  }
  const app = { name: 'app', type: 'STATIC', load_assignment: assignment('app', [upstream]) }
  return {
    admin: { address: address(admin) },
    static_resources: {
      listeners: [
        listener('clients', clients, [budgeted, limited], [rateLimitFilter(timeout), COST_FILTER]),
        listener('upstream', upstream, [answerWithCost, answerWith200], []),
      ],
      clusters: [app, { ...CLUSTER, load_assignment: assignment('weir', nodes) }],
    },
  }
}

const BY_USER = {
  actions: [{ request_headers: { header_name: 'x-user', descriptor_key: 'user' } }],
}

/** The cost of a request to `/budget` counts when it is answered. The header `x-cost` says how much. */
const budgeted = {
  match: { prefix: '/budget' },
  route: { cluster: 'app' },
  typed_per_filter_config: {
    'envoy.filters.http.ratelimit': {
      '@type': `${FILTERS}.http.ratelimit.v3.RateLimitPerRoute`,
      domain: 'budgets',
      rate_limits: [
        { ...BY_USER, hits_addend: { number: 0 } },
        {
          ...BY_USER,
          apply_on_stream_done: true,
          hits_addend: { format: '%DYNAMIC_METADATA(costs:cost)%' },
        },
      ],
    },
  },
}

const COST_FILTER = {
  name: 'envoy.filters.http.header_to_metadata',
  typed_config: {
    '@type': `${FILTERS}.http.header_to_metadata.v3.Config`,
    response_rules: [
      {
        header: 'x-cost',
        on_header_present: { metadata_namespace: 'costs', key: 'cost', type: 'NUMBER' },
      },
    ],
  },
}

const answerWithCost = {
  match: { prefix: '/budget' },
  direct_response: { status: 200 },
  response_headers_to_add: [{ header: { key: 'x-cost', value: '%REQ(x-cost)%' } }],
}

const CLUSTER = parse(example(MANUAL, 'yaml', 'type: STRICT_DNS'))
const FILTER = parse(example(MANUAL, 'yaml', 'name: envoy.filters.http.ratelimit'))

/** The cluster and the filter of the manual, with only the address of the node and the timeout changed. */
export function configOfManual(clients: number, upstream: number, node: number): object {
  const filter = { ...FILTER, typed_config: { ...FILTER.typed_config, timeout: '5s' } }
  const route = { match: { prefix: '/' }, route: { cluster: 'app' } }
  const app = { name: 'app', type: 'STATIC', load_assignment: assignment('app', [upstream]) }
  const weir = structuredClone(CLUSTER)
  weir.load_assignment.endpoints[0].lb_endpoints[0].endpoint.address = address(node)
  const listeners = [
    listener('clients', clients, [route], [filter]),
    listener('upstream', upstream, [answerWith200], []),
  ]
  return { static_resources: { listeners, clusters: [app, weir] } }
}

function rateLimitFilter(timeout: string | undefined): object {
  const { name, typed_config } = FILTER
  return { name, typed_config: { ...typed_config, domain: 'shop', rate_limits: [], timeout } }
}

export const answerWith200 = { match: { prefix: '/' }, direct_response: { status: 200 } }

/** A listener for HTTP. The filters see a request before the router. */
export function listener(
  name: string,
  port: number,
  routes: readonly object[],
  filters: readonly object[],
): object {
  const router = {
    name: 'envoy.filters.http.router',
    typed_config: { '@type': `${FILTERS}.http.router.v3.Router` },
  }
  const manager = {
    name: 'envoy.filters.network.http_connection_manager',
    typed_config: {
      '@type': `${FILTERS}.network.http_connection_manager.v3.HttpConnectionManager`,
      stat_prefix: name,
      route_config: { virtual_hosts: [{ name, domains: ['*'], routes }] },
      http_filters: [...filters, router],
    },
  }
  return { name, address: address(port), filter_chains: [{ filters: [manager] }] }
}

/** The endpoints of a cluster. */
export function assignment(name: string, ports: readonly number[]): object {
  const endpoints = ports.map((port) => ({ endpoint: { address: address(port) } }))
  return { cluster_name: name, endpoints: [{ lb_endpoints: endpoints }] }
}

function address(port: number): object {
  return { socket_address: { address: '127.0.0.1', port_value: port } }
}
