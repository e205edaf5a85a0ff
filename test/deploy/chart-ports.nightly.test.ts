import { beforeAll, beforeEach, expect, test } from 'vitest'
import { parse } from 'yaml'
import { loadConfiguration } from '../../src/cli/server/configuration.ts'
import { renderApplication, renderExample } from './application-chart.ts'
import { HELM_MS_MAX, missingHelm, podVariables, RenderedChart } from './chart.ts'
import { readRepositoryFile } from './read-file.ts'

// What other pods can reach, for each setting of the chart.

const POD_IP = '10.0.0.7'
/** Istio's ambient mode carries the other ports of a rule in this one. */
const TUNNEL = 15008

let missing: string | undefined
beforeAll(() => {
  missing = missingHelm()
}, HELM_MS_MAX)
beforeEach(({ skip }) => {
  if (missing !== undefined) skip(missing)
})

interface Peer {
  readonly podSelector?: { readonly matchLabels?: Readonly<Record<string, string>> }
  readonly namespaceSelector?: { readonly matchExpressions: { readonly values: string[] }[] }
}

interface Ingress {
  readonly ports: readonly { readonly port: number }[]
  readonly from?: readonly Peer[]
}

/** The addresses of the kubelet's probes are no pods. */
function namesOf({ podSelector, namespaceSelector }: Peer): string[] {
  if (podSelector === undefined) return namespaceSelector?.matchExpressions[0]?.values ?? []
  if (podSelector.matchLabels === undefined) return ['own namespace']
  return ['weir-backups' in podSelector.matchLabels ? 'backups' : 'nodes']
}

/** Each port beyond loopback, and each that the policy opens: what it serves, and to whom. */
function openPorts({ manifests }: RenderedChart): Record<number, string> {
  const workloads = ['Deployment', 'StatefulSet', 'DaemonSet']
  const pod = manifests.find(
    ({ kind, metadata }) => workloads.includes(kind) && metadata.name !== 'weir-restorer',
  )?.spec.template.spec
  const [node] = pod.initContainers ?? pod.containers
  const { options } = loadConfiguration({ flags: {}, variables: podVariables(node.env, POD_IP) })
  const { listen, rlsMetrics, rls, rlsHttp, redis, admin, peerListen } = options
  const listeners = { checks: listen, metrics: rlsMetrics, rls, rlsHttp, redis, admin, peerListen }
  const served = new Map<number, string>()
  for (const [name, addresses] of Object.entries(listeners)) {
    for (const address of [addresses ?? []].flat()) {
      if (address.startsWith('127.0.0.1:')) continue
      const port = Number(address.split(':').at(-1))
      expect(served.get(port), `two listeners at ${port}`).toBeUndefined()
      served.set(port, name.replace('peerListen', 'peers'))
    }
  }
  const ingress: Ingress[] | undefined = manifests.find(({ kind }) => kind === 'NetworkPolicy')
    ?.spec.ingress
  const opened = (ingress ?? []).flatMap(({ ports }) => ports.map(({ port }) => port))
  const lines = [...new Set([...served.keys(), ...opened])].map((port) => {
    const callers = ingress
      ?.filter(({ ports }) => ports.some((one) => one.port === port))
      .flatMap(({ from }) => from?.flatMap(namesOf) ?? ['everybody'])
    const who = callers === undefined ? 'no policy' : callers.join(', ') || 'closed'
    return [port, `${served.get(port) ?? 'application'}: ${who}`] as const
  })
  return Object.fromEntries(lines.filter(([port]) => port !== TUNNEL))
}

const NAMESPACES = 'monitoring, ingress-nginx, traefik'
const GATEWAYS = 'istio-system, envoy-gateway-system, kgateway-system, projectcontour'
const PEERS = { 4001: 'peers: nodes' }
const SEPARATE = { ...PEERS, 8080: `checks: own namespace, ${NAMESPACES}` }
const SIDECAR = { ...PEERS, 8080: 'metrics: closed' }
const SCRAPED = `metrics: ${NAMESPACES}`
const MONITOR = 'monitoring: { serviceMonitor: true }'
const REDIS =
  'redis: { enabled: true }, rules: { version: 1, rules: [{ limits_from_request: true }] }'
const BACKUPS = 'backups: { enabled: true, claimName: a, tokenSecretName: b }'
const CERTIFICATES = 'tls: { secretName: a, requireClientCertificate: true }'

type Ports = Readonly<Record<number, string>>

/** Values, and the ports of a sidecar and of a separate node. */
const SETTINGS: readonly (readonly [string, Ports, Ports])[] = [
  ['', SIDECAR, SEPARATE],
  [MONITOR, { ...PEERS, 8080: SCRAPED }, SEPARATE],
  ['monitoring: { alerts: true, dashboard: true }', SIDECAR, SEPARATE],
  ['tls: { secretName: a }', SIDECAR, SEPARATE],
  [`tls: { secretName: a }, ${MONITOR}`, { ...PEERS, 8080: SCRAPED }, SEPARATE],
  [CERTIFICATES, PEERS, SEPARATE],
  [`${CERTIFICATES}, ${MONITOR}`, { ...PEERS, 8080: SCRAPED }, SEPARATE],
  ['env: { WEIR_RLS_METRICS: none }', PEERS, SEPARATE],
  [`env: { WEIR_RLS_METRICS: none }, ${MONITOR}`, { ...PEERS, 8080: SCRAPED }, SEPARATE],
  [`env: { WEIR_RLS_METRICS: "127.0.0.1:9100" }, ${MONITOR}`, PEERS, SEPARATE],
  [
    `env: { WEIR_RLS_METRICS: "0.0.0.0:4002" }, ${MONITOR}`,
    { ...PEERS, 4002: SCRAPED },
    { ...SEPARATE, 4002: 'metrics: closed' },
  ],
  [`livenessProbe: { httpGet: { port: 4002 } }, ${MONITOR}`, { ...PEERS, 8080: SCRAPED }, SEPARATE],
  [
    `networkPolicy: { namespaces: [] }, ${MONITOR}`,
    SIDECAR,
    { ...PEERS, 8080: 'checks: own namespace' },
  ],
  [
    `networkPolicy: { enabled: false }, ${MONITOR}`,
    { 4001: 'peers: no policy', 8080: 'metrics: no policy' },
    { 4001: 'peers: no policy', 8080: 'checks: no policy' },
  ],
  [REDIS, SIDECAR, { ...SEPARATE, 6380: `redis: own namespace, ${NAMESPACES}` }],
  ['rls: { enabled: true }', SIDECAR, { ...SEPARATE, 8081: `rls: ${GATEWAYS}` }],
  [BACKUPS, { ...SIDECAR, 9090: 'admin: backups' }, { ...SEPARATE, 9090: 'admin: backups' }],
  [
    'sidecar: { applicationPorts: [3000] }',
    { ...SIDECAR, 3000: 'application: everybody' },
    SEPARATE,
  ],
  [
    `sidecar: { port: 8085, applicationPorts: [] }, ${MONITOR}`,
    { ...PEERS, 8085: SCRAPED },
    SEPARATE,
  ],
  ['sidecar: { applicationPorts: [], waitSeconds: 30 }', SIDECAR, SEPARATE],
  ['trustedProxies: [10.0.0.0/8], service: { annotations: { a: b } }', SIDECAR, SEPARATE],
]

/** These values have no effect on listeners or on the policy. A new value belongs here or above. */
const WITHOUT_PORTS = `image replicas checkRules secretName envFrom volumes volumeMounts autoscaling
  persistence resources pod podSecurityContext securityContext startupProbe readinessProbe
  podDisruptionBudget commonLabels commonAnnotations podLabels podAnnotations fullnameOverride
  openAccess acceptQuotaLoss`

function sidecarWith(values: string): RenderedChart {
  return renderApplication(
    values.includes('sidecar:') ? values : `sidecar: { applicationPorts: [] }, ${values}`,
  )
}

test('the list has each setting of the chart', () => {
  const listed = SETTINGS.flatMap(([values]) => Object.keys(parse(`{ ${values} }`)))
  const all = Object.keys(parse(readRepositoryFile('deploy/chart/values.yaml')))
  const known = new Set(['mode', ...listed, ...WITHOUT_PORTS.split(/\s+/)])
  expect(all.filter((name) => !known.has(name))).toEqual([])
})

test.for(SETTINGS)('the open ports with { %s }', ([values, ofSidecar, ofSeparateNode]) => {
  expect(openPorts(sidecarWith(values))).toEqual(ofSidecar)
  for (const mode of ['cluster', 'daemonset']) {
    const all = Object.entries({ ...parse(`{ ${values} }`), mode })
    const chart = new RenderedChart(all.map(([name, value]) => `${name}=${JSON.stringify(value)}`))
    expect(openPorts(chart), mode).toEqual(ofSeparateNode)
  }
})

test.for(SETTINGS.filter(([, ports]) => Object.values(ports).includes(SCRAPED)))(
  'with { %s }, the monitor of sidecars asks the port of the metrics',
  ([values, ports]) => {
    const chart = sidecarWith(values)
    const [{ port: name }] = chart.get('ServiceMonitor').spec.endpoints
    const ofService: { name: string; port: number }[] = chart.get('Service', 'weir-peers').spec
      .ports
    expect(ports[ofService.find((one) => one.name === name)?.port ?? 0]).toBe(SCRAPED)
    expect(chart.text).not.toContain('Warning')
  },
)

test('a warning says that a monitor cannot reach metrics on loopback', () => {
  expect(sidecarWith(`env: { WEIR_RLS_METRICS: "127.0.0.1:9100" }, ${MONITOR}`).text).toMatch(
    /# Warning: .*serviceMonitor.*WEIR_RLS_METRICS/,
  )
})

test.for([
  ['', { 4001: 'peers: no policy', 8085: 'metrics: no policy' }],
  [MONITOR, { 4001: 'peers: no policy', 8085: 'metrics: no policy' }],
  [
    `networkPolicy: { enabled: true }, sidecar: { applicationPorts: [] }, ${MONITOR}`,
    { ...PEERS, 8085: SCRAPED },
  ],
  [
    'networkPolicy: { enabled: true }, sidecar: { applicationPorts: [8080] }',
    { ...PEERS, 8080: 'application: everybody', 8085: 'metrics: closed' },
  ],
] as const)('the open ports of the example with { %s }', ([values, ports]) => {
  expect(openPorts(renderExample(`weir: { ${values} }`))).toEqual(ports)
})
