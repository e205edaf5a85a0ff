import { beforeAll, beforeEach, expect, test } from 'vitest'
import { parse } from 'yaml'
import { accessToOwnNode } from '../../src/cli/own-node.ts'
import { loadConfiguration } from '../../src/cli/server/configuration.ts'
import { example } from '../support/manual/page-examples.ts'
import { renderApplication, renderExample } from './application-chart.ts'
import { CHART, HELM_MS_MAX, helm, missingHelm, podVariables, RenderedChart } from './chart.ts'

let missing: string | undefined
beforeAll(() => {
  missing = missingHelm()
}, HELM_MS_MAX)
beforeEach(({ skip }) => {
  if (missing !== undefined) skip(missing)
})

const { backups } = parse(example('docs/operation/backups.md', 'yaml'))
const BACKUPS = `backups=${JSON.stringify(backups)}`
const DAEMONSET = 'mode="daemonset"'

interface Pod {
  readonly containers: readonly { volumeMounts: readonly { name: string; mountPath: string }[] }[]
  readonly volumes: readonly { name: string }[]
}

/** The volume that contains a file of the first container. */
function volumeOf({ containers, volumes }: Pod, path = '') {
  const mount = containers[0]?.volumeMounts.find(({ mountPath }) =>
    path.startsWith(`${mountPath}/`),
  )
  return volumes.find(({ name }) => name === mount?.name)
}

function jobOf(chart: RenderedChart, name: string) {
  const { spec } = chart.get('CronJob', name)
  const { metadata, spec: pod } = spec.jobTemplate.spec.template
  const [{ args, env }] = pod.containers
  const own = accessToOwnNode('admin', undefined, {}, podVariables(env, '10.0.0.9'))
  return { spec, labels: metadata.labels, pod, args, ...own }
}

test('without backups, the admin listener stays on loopback', () => {
  const { text } = new RenderedChart([DAEMONSET])
  expect(text).not.toMatch(/CronJob|WEIR_ADMIN|9090/)
})

test('the Jobs of the manual reach the nodes with their token, and nothing else does', () => {
  const chart = new RenderedChart([DAEMONSET, BACKUPS])
  const nodes = chart.get('DaemonSet').spec.template
  const variables = podVariables(nodes.spec.containers[0].env, '10.0.0.7')
  const { options } = loadConfiguration({ flags: {}, variables })
  const token = { secret: { secretName: 'weir-admin' } }
  expect(volumeOf(nodes.spec, options.adminTokenFile ?? '')).toMatchObject(token)
  expect(variables.WEIR_ADMIN).toBe(':9090')
  const service = chart.get('Service', 'weir-admin').spec
  expect(service).toMatchObject({ selector: { app: 'weir' }, ports: [{ port: 9090 }] })
  const rules = chart.get('NetworkPolicy').spec.ingress.filter((rule: unknown) => {
    return JSON.stringify(rule).includes('9090')
  })
  expect(rules).toMatchObject([
    { from: [{ podSelector: { matchLabels: { 'weir-backups': 'weir' } } }] },
  ])

  const [backup, restore] = [jobOf(chart, 'weir-backup'), jobOf(chart, 'weir-restore')]
  expect(backup.args).toEqual(['backup', '/backups', '--keep', '48'])
  expect(backup.spec).toMatchObject({ schedule: '17 * * * *', concurrencyPolicy: 'Forbid' })
  expect([restore.args, restore.spec.suspend]).toEqual([['restore', '/backups'], true])
  for (const { address, access, labels, pod } of [backup, restore]) {
    expect(address).toBe('http://weir-admin:9090')
    expect(volumeOf(pod, access?.tokenFile)).toMatchObject(token)
    expect(volumeOf(pod, '/backups/')).toHaveProperty(
      'persistentVolumeClaim.claimName',
      'weir-backups',
    )
    expect(labels).toMatchObject({ 'weir-backups': 'weir' })
    expect(labels).not.toHaveProperty('app')
  }
})

test('with TLS, the admin listener has it, and the Jobs accept the certificate of the nodes', () => {
  const chart = new RenderedChart([
    BACKUPS,
    'tls={"secretName":"tls","requireClientCertificate":true}',
  ])
  const { address, access, pod } = jobOf(chart, 'weir-backup')
  expect(address).toBe('https://weir-admin:9090')
  for (const file of [access?.pinnedFile, access?.certFile, access?.keyFile])
    expect(volumeOf(pod, file)).toMatchObject({ secret: { secretName: 'tls' } })
  expect(chart.text).not.toContain('WEIR_TLS_LISTENERS')
})

test('sidecars get the token, and the Service finds their pods', () => {
  const values = `sidecar: { applicationPorts: [3000] }, backups: ${JSON.stringify(backups)}`
  const application = renderApplication(values)
  const { metadata, spec } = application.get('Deployment', 'shop').spec.template
  const { WEIR_ADMIN_TOKEN_FILE: file } = podVariables(spec.initContainers[0].env, '10.0.0.7')
  const pod = { containers: spec.initContainers, volumes: spec.volumes }
  expect(volumeOf(pod, file)).toMatchObject({ secret: { secretName: 'weir-admin' } })
  expect(metadata.labels).toMatchObject(application.get('Service', 'weir-admin').spec.selector)
})

test.each([
  ['backups.claimName=""', 'backups.claimName: name a PersistentVolumeClaim'],
  ['backups.tokenSecretName=""', 'backups.tokenSecretName: name a Secret'],
  ['env.WEIR_ADMIN=":9000"', 'the value `backups.enabled` sets it'],
])('backups with %s are refused', (setting, message) => {
  expect(() => new RenderedChart([BACKUPS, setting])).toThrow(message)
})

const rulesWith = (rate: string | object) => {
  return `rules=${JSON.stringify({ version: 1, rules: [{ name: 'a', limits: [{ rate }] }] })}`
}
const TEXT_RULES = 'rules:\n  - { name: a, limits: [{ rate: 5/s }] } # not rate: 5/month\n'

test.each([
  [[DAEMONSET, rulesWith('1000/month')], true],
  [[DAEMONSET, rulesWith('1000/d')], true],
  [[DAEMONSET, rulesWith('1000/24h')], true],
  [[DAEMONSET, `rules=${JSON.stringify(TEXT_RULES.replace('5/s', '"5/day"'))}`], true],
  [['mode="sidecar"', 'sidecar.applicationPorts=[]', rulesWith('5/7d')], true],
  [[DAEMONSET, rulesWith('1000/1440m')], true],
  [[DAEMONSET, rulesWith({ count: 5, periodMs: 30 * 86_400_000 })], true],
  [[DAEMONSET, rulesWith({ count: 5, periodMs: 1_000 })], false],
  [[DAEMONSET, rulesWith('0/month')], false],
  [[DAEMONSET, rulesWith('1000/month'), 'acceptQuotaLoss=true'], false],
  [[DAEMONSET, rulesWith('1000/h')], false],
  [[DAEMONSET, `rules=${JSON.stringify(TEXT_RULES)}`], false],
  [[DAEMONSET, rulesWith('1000/month'), BACKUPS], false],
  [[rulesWith('1000/month')], false],
])('%j needs a choice about lost quotas: %s', (settings, needsChoice) => {
  const render = expect(() => new RenderedChart(settings))
  if (needsChoice) render.toThrow('Set `backups.enabled: true`')
  else render.not.toThrow()
})

test('the example names the two choices as its own values have them', () => {
  const rules = 'rules: { version: 1, rules: [{ name: a, limits: [{ rate: 9/month }] }] }'
  expect(() => renderExample(`weir: { ${rules} }`)).toThrow(
    /9\/month is a quota.*`weir.backups.enabled: true`.*`weir.acceptQuotaLoss: true`/,
  )
  expect(renderExample(`weir: { ${rules}, acceptQuotaLoss: true }`).text).toContain('9/month')
})

test('the restorer reaches pods that start, and the Jobs run beside its volume', () => {
  const chart = new RenderedChart([DAEMONSET, BACKUPS])
  const { metadata, spec: pod } = chart.get('Deployment', 'weir-restorer').spec.template
  const [{ args, env }] = pod.containers
  expect(args).toEqual(['restore', '/backups', '--watch'])
  const own = accessToOwnNode('admin', undefined, {}, podVariables(env, '10.0.0.9'))
  expect(own?.address).toBe('http://weir-starting:9090')
  expect(chart.get('Service', 'weir-starting').spec.publishNotReadyAddresses).toBe(true)
  expect(metadata.labels).toMatchObject({ 'weir-backups': 'weir' })
  expect(pod.affinity).not.toHaveProperty('podAffinity')
  const { podAffinity } = jobOf(chart, 'weir-backup').pod.affinity
  const [{ labelSelector }] = podAffinity.requiredDuringSchedulingIgnoredDuringExecution
  expect(metadata.labels).toMatchObject(labelSelector.matchLabels)
})

test('Helm finds nothing to improve', () => {
  const { status, stdout } = helm('lint', '--strict', CHART, '--set-json', BACKUPS)
  expect(status, stdout).toBe(0)
})
