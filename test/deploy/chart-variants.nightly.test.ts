import { beforeAll, beforeEach, expect, test } from 'vitest'
import { parseRules } from '../../src/rules/loading/load.ts'
import { CHART, HELM_MS_MAX, helm, missingHelm, RenderedChart } from './chart.ts'
import { readRepositoryFile } from './read-file.ts'

let missing: string | undefined
beforeAll(() => {
  missing = missingHelm()
}, HELM_MS_MAX)
beforeEach(({ skip }) => {
  if (missing !== undefined) skip(missing)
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
  const alerts = chart.get('PrometheusRule', 'west')
  expect(alerts.metadata.labels).toMatchObject({ release: 'prometheus' })
  // alerts.slow.test.ts evaluates them.
  const expected = { expr: expect.stringContaining('statefulset="west"'), labels: { job: 'west' } }
  expect(alerts.spec.groups[0].rules[0]).toMatchObject(expected)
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
