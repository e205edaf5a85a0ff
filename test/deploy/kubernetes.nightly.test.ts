import { posix } from 'node:path'
import { beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { loadConfiguration } from '../../src/cli/server/configuration.ts'
import { parseRules } from '../../src/rules/loading/load.ts'
import { readGatewayRecipe } from '../support/proxies/gateway-recipe.ts'
import { HELM_MS_MAX, missingHelm, podVariables, RenderedChart } from './chart.ts'
import { readRepositoryFile } from './read-file.ts'

// Compares what the chart renders with itself and with the options of a node. Other tests compare it
// with the schemas of Kubernetes, and install it on a real one.

/** Every cluster that was started with the manifest of release 0.3.0 depends on them. */
const LASTING = {
  serviceName: 'weir-peers',
  podManagementPolicy: 'Parallel',
  selector: { matchLabels: { app: 'weir' } },
  volumeClaimTemplates: [
    {
      metadata: { name: 'data' },
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '64Mi' } } },
    },
  ],
}

let missing: string | undefined
let chart: RenderedChart
beforeAll(() => {
  missing = missingHelm()
  if (missing === undefined) chart = new RenderedChart()
}, HELM_MS_MAX)
beforeEach(({ skip }) => {
  if (missing !== undefined) skip(missing)
})

const specOf = (one = chart) => one.get('StatefulSet').spec
const podOf = (one = chart) => specOf(one).template.spec

function optionsOf(one = chart) {
  const [container] = podOf(one).containers
  const variables = podVariables(container.env, '10.0.0.7')
  const { options, warnings } = loadConfiguration({ flags: {}, variables })
  expect(warnings).toEqual([])
  return options
}

function portOf(address: string | null | undefined): number {
  return Number(address?.split(':').at(-1))
}

describe('the cluster of the chart', () => {
  test('takes over one that was started with the manifest of an earlier release', () => {
    expect(chart.manifests.map(({ kind, metadata }) => `${kind} ${metadata.name}`).sort()).toEqual([
      'ConfigMap weir-rules',
      'NetworkPolicy weir',
      'PodDisruptionBudget weir',
      'Service weir',
      'Service weir-peers',
      'StatefulSet weir',
    ])
    expect(specOf()).toMatchObject({ ...LASTING, replicas: 3 })
    expect(specOf().volumeClaimTemplates).toEqual(LASTING.volumeClaimTemplates)
    expect(podOf().volumes[0].secret.secretName).toBe('weir-cluster-key')
    expect(optionsOf().dataDir).toBe('/var/lib/weir')
  })

  test('has one seed: a headless service that stands for all nodes, ready or not', () => {
    const options = optionsOf()
    expect(options.peerListen).toBe('[10.0.0.7]:4001')
    expect(options.advertise).toEqual([])
    const [seed = '', ...others] = options.seeds
    expect(others).toEqual([])
    const service = chart.get('Service', seed.split(':')[0])
    expect(service.spec).toMatchObject({ clusterIP: 'None', publishNotReadyAddresses: true })
    expect(options.seedsListAllNodes).toBe(true)
    expect(service.spec.selector).toEqual(specOf().template.metadata.labels)
    expect(portOf(seed)).toBe(portOf(options.peerListen))
    expect(specOf().serviceName).toBe(service.metadata.name)
  })

  test('leads applications and probes to the port for checks', () => {
    const port = portOf(optionsOf().listen[0])
    const { selector, ports } = chart.get('Service').spec
    expect(selector).toEqual(specOf().template.metadata.labels)
    expect(ports).toEqual([{ name: 'http', port }])
    const [container] = podOf().containers
    expect(container.ports).toContainEqual({ name: 'http', containerPort: port })
    expect(container.livenessProbe.httpGet).toEqual({ path: '/livez', port: 'http' })
    expect(container.readinessProbe.httpGet).toEqual({ path: '/readyz', port: 'http' })
  })

  test('lets maintenance stop one node at a time', () => {
    const { selector } = specOf()
    expect(chart.get('PodDisruptionBudget').spec).toEqual({ maxUnavailable: 1, selector })
  })
})

describe('the network policy of it', () => {
  test('lets only nodes reach the port of peers', () => {
    const { ingress, podSelector } = chart.get('NetworkPolicy').spec
    const { labels } = specOf().template.metadata
    expect(podSelector.matchLabels).toEqual(labels)
    const toPeers = ingress.filter((rule: { ports: { port: number }[] }) =>
      rule.ports.some(({ port }) => port === 4001),
    )
    const from = [{ podSelector: { matchLabels: labels } }]
    expect(toPeers).toEqual([{ ports: [{ port: 4001 }, { port: 15008 }], from }])
  })

  test('lets Redis clients and gateways reach their ports, if it has them', () => {
    const rules =
      'rules="version: 1\\nrules: [{ name: a, limits: [{ rate: 1/s }], limits_from_request: true }]"'
    const open = new RenderedChart(['redis.enabled=true', 'rls.enabled=true', rules])
    const { listen, redis, rls } = optionsOf(open)
    const [http, toRedis, toRls] = [listen[0], redis, rls].map(portOf)
    const { ingress } = open.get('NetworkPolicy').spec
    const [key, operator] = ['kubernetes.io/metadata.name', 'In']
    const from = (name: string) => ({
      namespaceSelector: {
        matchExpressions: [{ key, operator, values: expect.arrayContaining([name]) }],
      },
    })
    expect(ingress.slice(1)).toEqual([
      {
        ports: [{ port: http }, { port: toRedis }, { port: 15008 }],
        from: [{ podSelector: {} }, from('monitoring')],
      },
      { ports: [{ port: toRls }, { port: 15008 }], from: [from('istio-system')] },
      {
        ports: [{ port: http }],
        from: [
          { ipBlock: { cidr: '169.254.7.127/32' } },
          { ipBlock: { cidr: expect.stringMatching(/128$/) } },
        ],
      },
    ])
    for (const name of ['istio', 'envoy-gateway']) {
      const { cluster } = readGatewayRecipe(name)
      const service = open.get('Service', 'weir-gateways')
      expect(service.spec).toMatchObject({ clusterIP: 'None', ports: [{ port: toRls }] })
      const address = `"address":"weir-gateways.default.svc.cluster.local","port_value":${toRls}`
      expect(JSON.stringify(cluster)).toContain(address)
    }
    for (const name of ['kgateway', 'contour']) {
      const text = readRepositoryFile(`deploy/gateways/${name}.yaml`)
      expect(text).toContain(`{ name: weir-gateways, port: ${toRls} }`)
    }
  })
})

describe('a pod of it', () => {
  test('mounts every file that its options name, and rules that can be used', () => {
    const options = optionsOf()
    const [container] = podOf().containers
    const mounts = new Map<string, string>(
      container.volumeMounts.map((mount: { name: string; mountPath: string }) => [
        mount.mountPath,
        mount.name,
      ]),
    )
    const volumeAt = (path: string | null) =>
      podOf().volumes.find(({ name }: { name: string }) => name === mounts.get(path ?? ''))
    expect(volumeAt(posix.dirname(options.secretFile ?? ''))).toHaveProperty('secret')
    expect(mounts.get(options.dataDir ?? '')).toBe('data')
    const { configMap } = volumeAt(posix.dirname(options.rules ?? ''))
    const { data } = chart.get('ConfigMap', configMap.name)
    const rules = data?.[posix.basename(options.rules ?? '')] ?? ''
    expect(parseRules(rules, 'rules.yaml').definitions.length).toBeGreaterThan(0)
  })

  test('has time to drain and to end in order, and gets the signals itself', () => {
    const { drainMs } = optionsOf()
    expect(drainMs).toBeGreaterThanOrEqual(10_000)
    expect(podOf().terminationGracePeriodSeconds).toBeGreaterThan(drainMs / 1_000 + 20)
    const longer = new RenderedChart(['env.WEIR_DRAIN_MS=30500'])
    expect(optionsOf(longer).drainMs).toBe(30_500)
    expect(podOf(longer).terminationGracePeriodSeconds).toBeGreaterThan(50.5)
    const [container] = podOf().containers
    expect(container).toMatchObject({ args: ['serve'] })
    expect(container).not.toHaveProperty('command')
  })

  test('has no rights that it does not need, and its volumes belong to its user', () => {
    expect(podOf()).toMatchObject({
      enableServiceLinks: false,
      automountServiceAccountToken: false,
    })
    expect(podOf().securityContext).toEqual({ fsGroup: 1000 })
    expect(podOf().containers[0].securityContext).toEqual({
      runAsNonRoot: true,
      runAsUser: 1000,
      allowPrivilegeEscalation: false,
      readOnlyRootFilesystem: true,
      capabilities: { drop: ['ALL'] },
      seccompProfile: { type: 'RuntimeDefault' },
    })
  })
})
