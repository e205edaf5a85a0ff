import { beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { parse } from 'yaml'
import { run } from '../../src/cli/program.ts'
import { loadConfiguration } from '../../src/cli/server/configuration.ts'
import { createNode } from '../../src/index.ts'
import { parseRules } from '../../src/rules/loading/load.ts'
import { RecordedTerminal } from '../cli/recorded-terminal.ts'
import { renderApplication } from './application-chart.ts'
import { CHART, HELM_MS_MAX, helm, missingHelm, podVariables, RenderedChart } from './chart.ts'
import { readRepositoryFile } from './read-file.ts'

let missing: string | undefined
beforeAll(() => {
  missing = missingHelm()
}, HELM_MS_MAX)
beforeEach(({ skip }) => {
  if (missing !== undefined) skip(missing)
})

describe('a sidecar', () => {
  function sidecarOf(values: string) {
    const rendered = renderApplication(values)
    const { metadata, spec } = rendered.get('Deployment', 'shop').spec.template
    const [container] = spec.initContainers
    const variables = podVariables(container.env, '10.0.0.7', 'shop-0')
    const { options, warnings } = loadConfiguration({ flags: {}, variables })
    expect(warnings).toEqual([])
    return { rendered, labels: metadata.labels, pod: spec, container, options }
  }

  test('answers only its application, and ends after it', () => {
    const { rendered, labels, pod, container, options } = sidecarOf(
      'sidecar: { port: 8085, applicationPorts: [3000] }',
    )
    expect(options).toMatchObject({
      listen: ['127.0.0.1:8085'],
      seeds: ['weir-peers:4001'],
      drainMs: 0,
    })
    expect(rendered.get('Service', 'weir-peers').spec.selector).toEqual(labels)
    expect(container.restartPolicy).toBe('Always')
    expect(pod.terminationGracePeriodSeconds).toBeGreaterThan(20)
    const mounted = container.volumeMounts.map(({ name }: { name: string }) => name)
    expect(pod.volumes.map(({ name }: { name: string }) => name).sort()).toEqual(mounted.sort())
    const { podSelector, ingress } = rendered.get('NetworkPolicy').spec
    expect(podSelector.matchLabels).toEqual(labels)
    expect(ingress).toEqual([
      { ports: [{ port: 4001 }, { port: 15008 }], from: [{ podSelector }] },
      { ports: [{ port: 3000 }, { port: 15008 }] },
    ])
  })

  test('starts the application when the node is ready', async () => {
    const node = await createNode({
      rules: 'version: 1\nrules: [{ name: a, limits: [{ rate: 1/s }] }]',
    })
    const admin = (await node.listenAdmin('127.0.0.1:0')).replace('http://', '')
    const { container } = sidecarOf(
      `sidecar: { applicationPorts: [] }, env: { WEIR_ADMIN: "${admin}" }`,
    )
    const [program, ...words] = container.startupProbe.exec.command
    expect(program).toBe('weir')
    const terminal = new RecordedTerminal(podVariables(container.env, '10.0.0.7'))
    const probe = () => run(words, terminal)
    await expect.poll(probe).toBe('ok')
    node.drain()
    expect(await probe()).toBe('unwell')
    await node.close()
    expect(await probe()).toBe('unreachable')
  })

  test('lets Prometheus read its metrics, if there is a monitor', () => {
    const { rendered, options } = sidecarOf(
      'sidecar: { applicationPorts: [] }, monitoring: { serviceMonitor: true }',
    )
    expect(options.listen).toEqual([':8080'])
    expect(rendered.get('NetworkPolicy').spec.ingress[1]).toMatchObject({
      ports: [{ port: 8080 }, { port: 15008 }],
    })
  })
})

test('in one node per machine, applications ask the one of their machine', () => {
  const chart = new RenderedChart(['mode="daemonset"', 'pod.tolerations=[{"operator":"Exists"}]'])
  const { template } = chart.get('DaemonSet').spec
  expect(template.spec.tolerations).toEqual([{ operator: 'Exists' }])
  expect(template.spec.volumes).toContainEqual({ name: 'data', emptyDir: {} })
  expect(chart.get('Service').spec).toMatchObject({ internalTrafficPolicy: 'Local' })
  expect(chart.find('PodDisruptionBudget')).toBeUndefined()
})

test('nodes can read other files, such as certificates', () => {
  const volume = { name: 'tls', secret: { secretName: 'weir-tls' } }
  const mount = { name: 'tls', mountPath: '/run/secrets/tls' }
  const settings = [
    `volumes=[${JSON.stringify(volume)}]`,
    `volumeMounts=[${JSON.stringify(mount)}]`,
  ]
  const { spec } = new RenderedChart(settings).get('StatefulSet').spec.template
  expect(spec.volumes).toContainEqual(volume)
  expect(spec.containers[0].volumeMounts).toContainEqual(mount)
})

test('rules can be text or YAML', () => {
  const rulesIn = (...settings: string[]) => {
    const text = new RenderedChart(settings).get('ConfigMap', 'weir-rules').data?.['rules.yaml']
    return parseRules(text ?? '', 'rules.yaml').definitions.map(({ name }) => name)
  }
  const rules = { version: 1, rules: [{ name: 'a', limits: [{ rate: '20000000/s' }] }] }
  expect(rulesIn()).toEqual(['demo', 'login'])
  expect(rulesIn(`rules=${JSON.stringify(rules)}`)).toEqual(['a'])
  expect(rulesIn(`rules=${JSON.stringify(`  ${JSON.stringify(rules)}\n`)}`)).toEqual(['a'])
})

test('monitoring contains the alerts and the dashboard, for the job of the release', () => {
  const on = ['serviceMonitor', 'alerts', 'dashboard'].map((name) => `monitoring.${name}=true`)
  const labels = 'monitoring.labels={"release":"prometheus"}'
  const chart = new RenderedChart([...on, labels, 'fullnameOverride="west"'])
  const { matchLabels } = chart.get('ServiceMonitor', 'west').spec.selector
  const monitored = chart.manifests.filter(({ kind, metadata }) => {
    const has = ([name, value]: [string, unknown]) => metadata.labels?.[name] === value
    return kind === 'Service' && Object.entries(matchLabels).every(has)
  })
  expect(monitored.map(({ metadata }) => metadata.name)).toEqual(['west-peers'])
  const inWest = (text: string) => text.replaceAll('job="weir"', 'job="west"')
  const alerts = chart.get('PrometheusRule', 'west')
  expect(alerts.metadata.labels).toMatchObject({ release: 'prometheus' })
  const [, ...rules] = parse(inWest(readRepositoryFile('deploy/prometheus/alerts.yml'))).groups[0]
    .rules
  const expected = { expr: expect.stringContaining('statefulset="west"'), labels: { job: 'west' } }
  expect(alerts.spec.groups[0].rules).toMatchObject([expected, ...rules])
  const text = chart.get('ConfigMap', 'west-dashboard').data?.['west.json'] ?? ''
  const original = readRepositoryFile('deploy/grafana/dashboards/weir.json')
  expect(JSON.parse(text)).toEqual(JSON.parse(original.replaceAll('weir-prometheus', 'prometheus')))
})

test('autoscaling starts with the former number of nodes, unless it is null', () => {
  const replicasWith = (setting: string) =>
    new RenderedChart(['autoscaling.enabled=true', setting]).get('StatefulSet').spec.replicas
  const numbers = ['1', '5', '20', 'null'].map((number) => replicasWith(`replicas=${number}`))
  expect(numbers).toEqual([3, 5, 9, undefined])
  const byCpu = new RenderedChart(['autoscaling.enabled=true'])
  expect(byCpu.get('HorizontalPodAutoscaler').spec).toMatchObject({
    minReplicas: 3,
    maxReplicas: 9,
  })
  const address = 'autoscaling.prometheus="http://prometheus.monitoring:9090"'
  const byChecks = new RenderedChart(['autoscaling.enabled=true', address])
  expect(byChecks.find('HorizontalPodAutoscaler')).toBeUndefined()
  expect(byChecks.get('ScaledObject').spec.triggers).toMatchObject([
    { type: 'cpu' },
    {
      metadata: { threshold: '2500', query: expect.stringContaining('rate_limiter_checks_total') },
    },
  ])
})

test.each([
  ['mode="statefulset"', 'mode'],
  ['replcias=3', 'replcias'],
  ['pod.containers=[]', 'containers'],
  ['env.WEIR_WORKERS=4', 'set the value `replicas` instead'],
  ['env.WEIR_SEEDS="a:1"', 'the chart sets it for each pod'],
  ['replicas=null', 'set a number, or autoscaling.enabled'],
  ['checkRules=null', '--reset-then-reuse-values'],
  ['env.WEIR_DRAIN_MS={"valueFrom":{}}', 'write its value instead of valueFrom'],
  ['tls.requireClientCertificate=true', 'needs tls.secretName'],
  ['trustedProxies=["ingress"]', 'trustedProxies'],
  ['redis.enabled=true', 'Set `limits_from_request: true`'],
  ['mode="sidecar"', 'sidecar.applicationPorts: list the ports of your application'],
  ['autoscaling={"enabled":true,"minReplicas":10}', 'must not be above maxReplicas'],
])('%s is an error that says what to do', (setting, message) => {
  const { status, stderr } = helm('template', 'weir', CHART, '--set-json', setting)
  expect(status).toBe(1)
  expect(stderr).toContain(message)
})

test('Helm finds nothing to improve', () => {
  const { status, stdout } = helm('lint', '--strict', CHART)
  expect(status, stdout).toBe(0)
})
