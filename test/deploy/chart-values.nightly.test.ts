import { beforeAll, beforeEach, expect, test } from 'vitest'
import { parse } from 'yaml'
import { loadConfiguration } from '../../src/cli/server/configuration.ts'
import { parseRules } from '../../src/rules/loading/load.ts'
import { example } from '../support/manual/page-examples.ts'
import { renderApplication } from './application-chart.ts'
import { HELM_MS_MAX, missingHelm, podVariables, RenderedChart } from './chart.ts'

// What single values change in the pods. `test/e2e/kubernetes/` shows their effects.

let missing: string | undefined
beforeAll(() => {
  missing = missingHelm()
}, HELM_MS_MAX)
beforeEach(({ skip }) => {
  if (missing !== undefined) skip(missing)
})

function render(values: Record<string, unknown>) {
  const settings = Object.entries(values).map(([name, value]) => `${name}=${JSON.stringify(value)}`)
  const chart = new RenderedChart(settings)
  const { spec } = chart.find('DaemonSet') ?? chart.get('StatefulSet')
  const [container] = spec.template.spec.containers
  const variables = podVariables(container.env, '10.0.0.7')
  const { options } = loadConfiguration({ flags: {}, variables })
  const hookPods = chart.hooks
    .filter(({ kind }) => kind !== 'ConfigMap')
    .map((hook) => hook.spec.template ?? hook)
  return { chart, spec, pod: spec.template.spec, container, options, hookPods }
}

test('a DaemonSet starts the new pod before it stops the old one', () => {
  const { rollingUpdate } = render({ mode: 'daemonset' }).spec.updateStrategy
  expect(rollingUpdate).toEqual({ maxSurge: 1, maxUnavailable: 0 })
})

test('the proxy of a mesh starts before a node and ends after it, unless the values say otherwise', () => {
  const istio = 'sidecar.istio.io/nativeSidecar'
  const native = { [istio]: 'true', 'config.beta.linkerd.io/proxy-enable-native-sidecar': 'true' }
  const shop = renderApplication('sidecar: { applicationPorts: [3000] }').get('Deployment', 'shop')
  for (const { spec } of [render({}), render({ mode: 'daemonset' }), shop])
    expect(spec.template.metadata.annotations).toMatchObject(native)
  const { spec } = render({ podAnnotations: { [istio]: 'false' } })
  expect(spec.template.metadata.annotations[istio]).toBe('false')
})

test.for(['cluster', 'daemonset'])('nodes of a %s wait for their seeds', (mode) => {
  expect(render({ mode }).options.waitForSeeds).toBe(true)
})

test.for(['cluster', 'daemonset'])(
  'nodes of a %s demand the access token of their Secret',
  (mode) => {
    const { chart, options, container, pod } = render({ mode })
    expect(options).toMatchObject({
      dataTokenFile: '/run/secrets/weir/data.token',
      openAccess: false,
    })
    const mount = { name: 'cluster-key', mountPath: '/run/secrets/weir', readOnly: true }
    expect(container.volumeMounts).toContainEqual(mount)
    expect(pod.volumes[0]).toMatchObject({
      name: mount.name,
      secret: { secretName: 'weir-cluster-key' },
    })
    // So a new rendering changes no access token.
    expect(chart.manifests.map(({ kind }) => kind)).not.toContain('Secret')
    expect(render({ mode }).chart.text).toBe(chart.text)
  },
)

test('other credentials or `openAccess` replace that access token, and a sidecar has none', () => {
  const tokenFileOf = (values: Record<string, unknown>) => render(values).options.dataTokenFile
  expect(tokenFileOf({ 'env.WEIR_DATA_TOKEN_FILE': '/own' })).toBe('/own')
  expect(tokenFileOf({ tls: { secretName: 'a', requireClientCertificate: true } })).toBeNull()
  expect(render({ openAccess: true }).options).toMatchObject({
    openAccess: true,
    dataTokenFile: null,
  })
  expect(renderApplication('sidecar: { applicationPorts: [] }').text).not.toMatch(
    /TOKEN|OPEN_ACCESS/,
  )
})

test('gateways and Redis clients do not begin to need an own access token in silence', () => {
  const own = { 'env.WEIR_DATA_TOKEN_FILE': '/own' }
  const rules =
    'version: 1\nrules: [{ name: a, limits: [{ rate: 1/s }], limits_from_request: true }]'
  for (const listener of [{ 'rls.enabled': true }, { 'redis.enabled': true, rules }]) {
    expect(() => render({ ...own, ...listener })).toThrow(/Give it to them.*openAccess/)
    const moved = { 'env.WEIR_DATA_TOKEN_FILE': '/run/secrets/weir/data.token' }
    expect(render({ ...moved, ...listener }).options.dataTokenFile).toMatch(/data\.token$/)
  }
  expect(() => render({ ...own, openAccess: true })).toThrow('openAccess: remove it')
})

test('the values of the manual for gateways open the listener for Envoy', () => {
  const { chart, options } = render(parse(example('docs/applications/envoy.md', 'yaml', 'rls:')))
  expect(JSON.stringify(options.rls)).toContain('8081')
  expect(chart.get('ConfigMap', 'weir-rules').data?.['rules.yaml']).toContain('per-address')
})

test('`off`, which Helm reads as false, is a mode', () => {
  const rule = { name: 'a', mode: false, leases: false, limits: [{ rate: '1/s' }] }
  const rules = { version: 1, defaults: { mode: false }, rules: [rule] }
  const { chart, options } = render({ rules, 'env.WEIR_MODE': false })
  const text = chart.get('ConfigMap', 'weir-rules').data?.['rules.yaml'] ?? ''
  expect(parseRules(text, 'rules.yaml').definitions).toMatchObject([{ mode: 'off' }])
  expect(options.mode).toBe('off')
})

test('probes and Prometheus use TLS if the port has it, also by variables', () => {
  const env = { WEIR_TLS_CERT: '/tls/tls.crt', WEIR_TLS_KEY: '/tls/tls.key' }
  const schemes = [
    { env },
    { 'tls.secretName': 'tls' },
    { 'tls.secretName': 'tls', 'env.WEIR_TLS_LISTENERS': 'rls' },
  ].map((values) => {
    const { chart, container } = render({ ...values, 'monitoring.serviceMonitor': true })
    const [endpoint] = chart.get('ServiceMonitor').spec.endpoints
    return [container.readinessProbe.httpGet.scheme, endpoint.scheme].join()
  })
  expect(schemes).toEqual(['HTTPS,https', 'HTTPS,https', ','])
})

test('trusted proxies are added to loopback, and set only once', () => {
  const trustedProxies = ['10.244.0.0/16', 'fd00::/8']
  const { options } = render({ trustedProxies })
  expect(options.trustedProxies).toEqual(['127.0.0.0/8', '::1/128', ...trustedProxies])
  const twice = { trustedProxies, 'env.WEIR_TRUSTED_PROXIES': '10.0.0.0/8' }
  expect(() => render(twice)).toThrow('the value `trustedProxies` sets it')
})

test('pods are spread unless the values have their own rule for it', () => {
  const nodeAffinity = { preferredDuringSchedulingIgnoredDuringExecution: [] }
  const { affinity } = render({ 'pod.affinity': { nodeAffinity } }).pod
  expect(affinity.nodeAffinity).toEqual(nodeAffinity)
  expect(JSON.stringify(affinity.podAntiAffinity)).toContain('kubernetes.io/hostname')
  const own = { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [] } }
  const { pod, hookPods } = render({ 'pod.affinity': own })
  expect(pod.affinity).toEqual(own)
  expect(hookPods.map(({ spec }) => spec.affinity)).toEqual([undefined, undefined])
})

test('all objects get common labels and annotations, and only nodes are selected', () => {
  const { chart, spec, hookPods } = render({
    commonLabels: { team: 'edge', app: 'other' },
    commonAnnotations: { owner: 'ada' },
    podLabels: { tier: 'front', app: 'other' },
    podAnnotations: { scrape: 'true' },
    'service.annotations': { internal: 'true' },
    'autoscaling.enabled': true,
    'rls.enabled': true,
    monitoring: { serviceMonitor: true, alerts: true, dashboard: true },
  })
  for (const { metadata } of [...chart.manifests, ...chart.hooks, ...hookPods, spec.template]) {
    expect(metadata).toMatchObject({ labels: { team: 'edge' }, annotations: { owner: 'ada' } })
  }
  expect(spec.selector).toEqual({ matchLabels: { app: 'weir' } })
  expect(spec.template.metadata.labels).toMatchObject({ app: 'weir', tier: 'front' })
  expect(spec.template.metadata.annotations).toMatchObject({ scrape: 'true' })
  expect(chart.get('Service').metadata.annotations).toMatchObject({ internal: 'true' })
  expect(hookPods.map(({ metadata }) => metadata.labels.app)).toEqual([undefined, undefined])
})

test('OpenShift can choose the user of every pod', () => {
  const { chart } = render({
    'securityContext.runAsUser': null,
    'podSecurityContext.fsGroup': null,
  })
  const sidecar = 'sidecar: { applicationPorts: [] }, securityContext: { runAsUser: null }'
  expect(chart.text).not.toMatch(/runAsUser|fsGroup/)
  expect(chart.text.match(/runAsNonRoot: true/g)).toHaveLength(3)
  expect(renderApplication(sidecar).text).not.toContain('runAsUser')
})

test('the image is one text, or has parts', () => {
  expect(render({ image: 'example.com/weir:1' }).container.image).toBe('example.com/weir:1')
  const image = {
    repository: 'example.com/weir',
    tag: '1',
    digest: 'sha256:0',
    pullPolicy: 'Never',
  }
  const { container, hookPods } = render({ image })
  for (const one of [container, ...hookPods.map(({ spec }) => spec.containers[0])]) {
    expect(one).toMatchObject({ image: 'example.com/weir:1@sha256:0', imagePullPolicy: 'Never' })
  }
})

test('values change fields of probes, or their action', () => {
  const { container } = render({
    readinessProbe: { periodSeconds: 2, httpGet: { path: '/livez' } },
    livenessProbe: { tcpSocket: { port: 'http' } },
  })
  const httpGet = { path: '/livez', port: 'http' }
  expect(container.readinessProbe).toEqual({ httpGet, periodSeconds: 2 })
  expect(container.livenessProbe).toEqual({ tcpSocket: { port: 'http' } })
})

test('variables can come from other objects', () => {
  const valueFrom = { secretKeyRef: { name: 'site', key: 'region' } }
  const envFrom = [{ configMapRef: { name: 'site' } }]
  const { container } = render({ 'env.WEIR_REGION': { valueFrom }, envFrom })
  expect(container.env).toContainEqual({ name: 'WEIR_REGION', valueFrom })
  expect(container.envFrom).toEqual(envFrom)
})

test('the disruption budget has one number, or is left out', () => {
  const budgetOf = (podDisruptionBudget: object) =>
    render({ podDisruptionBudget }).chart.find('PodDisruptionBudget')?.spec
  const selector = { matchLabels: { app: 'weir' } }
  expect(budgetOf({ minAvailable: '60%' })).toEqual({ minAvailable: '60%', selector })
  expect(budgetOf({ maxUnavailable: 0 })).toEqual({ maxUnavailable: 0, selector })
  expect(budgetOf({ enabled: false })).toBeUndefined()
})
