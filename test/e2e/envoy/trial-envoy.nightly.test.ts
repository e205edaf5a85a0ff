import { afterAll, beforeAll, expect, test } from 'vitest'
import { parse } from 'yaml'
import { freePorts } from '../../chaos/free-ports.ts'
import { envoyPackage, startEnvoy } from '../../support/envoy/envoy.ts'
import { answerWith200, assignment, listener } from '../../support/envoy/envoy-config.ts'
import { example } from '../../support/manual/page-examples.ts'
import { RealCluster } from '../../support/processes/real-cluster.ts'
import type { Program } from '../../support/proxies/proxy-program.ts'

const REQUESTS = 40

const rules = (perHour: number) => `version: 1
rules:
  - name: per-user
    match: { domain: shop, descriptor: { user: "*" } }
    key: "{descriptor.user}"
    limits: [{ rate: ${perHour}/h, algorithm: fixed-window, opens: first-hit }]
`

interface Filter {
  readonly typed_config: Readonly<Record<string, unknown>>
}

const found = envoyPackage.install()
/** Another node is the present rate limit service. */
const clusters = { weir: new RealCluster(), present: new RealCluster() }
let envoy: Program | undefined
let url = ''
let admin = ''

beforeAll(async () => {
  if (found !== true) return
  const [clients = 0, adminPort = 0, upstream = 0, weir = 0, present = 0] = await freePorts(5)
  await clusters.weir.startNodes(1, rules(10), ['--rls', `127.0.0.1:${weir}`])
  await clusters.present.startNodes(1, rules(21), ['--rls', `127.0.0.1:${present}`])
  const ports = { clients, admin: adminPort, upstream, weir, present }
  envoy = await startEnvoy(clusters.weir.folder, envoyConfig(ports), clients)
  url = `http://127.0.0.1:${clients}`
  admin = `http://127.0.0.1:${adminPort}`
}, 120_000)

afterAll(async () => {
  await envoy?.stop()
  await Promise.all([clusters.weir.stop(), clusters.present.stop()])
})

/** With the filter in the manual before the present one. */
function envoyConfig(ports: Readonly<Record<string, number>>): object {
  const { clients = 0, admin: adminPort = 0, upstream = 0, weir = 0, present = 0 } = ports
  const yaml = example('docs/tasks/migration.md', 'yaml', 'filter_enforced')
  const filter = parse(yaml) as Filter
  const { filter_enforced: _, ...settings } = filter.typed_config
  const ofCluster = (name: string, changes: object) => ({
    name,
    typed_config: { ...settings, timeout: '2s', stat_prefix: name, ...changes },
  })
  const presentService = {
    grpc_service: { envoy_grpc: { cluster_name: 'present' } },
    transport_api_version: 'V3',
  }
  const actions = [{ request_headers: { header_name: 'x-user', descriptor_key: 'user' } }]
  const route = {
    match: { prefix: '/' },
    route: { cluster: 'app', rate_limits: [{ actions }] },
  }
  const filters = [
    { ...filter, typed_config: { ...filter.typed_config, timeout: '2s' } },
    ofCluster('present', { rate_limit_service: presentService }),
  ]
  return {
    admin: { address: { socket_address: { address: '127.0.0.1', port_value: adminPort } } },
    static_resources: {
      listeners: [
        listener('clients', clients, [route], filters),
        listener('upstream', upstream, [answerWith200], []),
      ],
      clusters: [
        { name: 'app', type: 'STATIC', load_assignment: assignment('app', [upstream]) },
        serviceCluster('weir', weir),
        serviceCluster('present', present),
      ],
    },
  }
}

function serviceCluster(name: string, port: number): object {
  const protocol = 'envoy.extensions.upstreams.http.v3.HttpProtocolOptions'
  const options = {
    '@type': `type.googleapis.com/${protocol}`,
    explicit_http_config: { http2_protocol_options: {} },
  }
  return {
    name,
    type: 'STATIC',
    load_assignment: assignment(name, [port]),
    typed_extension_protocol_options: { [protocol]: options },
  }
}

async function refusalsOf(name: string): Promise<number> {
  const stats = await fetch(`${admin}/stats?filter=ratelimit.${name}.over_limit`)
  return Number((await stats.text()).split(': ')[1] ?? 0)
}

test('Envoy counts the refusals of Weir and of the present service, and enforces the latter', async ({
  skip,
}) => {
  if (found !== true) return skip(found)
  const statuses: number[] = []
  for (let n = 0; n < REQUESTS; n++) {
    statuses.push((await fetch(url, { headers: { 'x-user': 'ann' } })).status)
  }
  expect(statuses.filter((status) => status === 429)).toHaveLength(REQUESTS - 21)
  expect(await refusalsOf('present')).toBe(REQUESTS - 21)
  expect(await refusalsOf('weir')).toBe(REQUESTS - 10)
})
