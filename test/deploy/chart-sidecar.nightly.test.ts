import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { dirname, join } from 'node:path'
import { beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest'
import { WEIR_COMMAND } from '../../bench/harness/weir-process.ts'
import { run } from '../../src/cli/program.ts'
import { loadConfiguration } from '../../src/cli/server/configuration.ts'
import { parseRules } from '../../src/rules/loading/load.ts'
import { freePorts } from '../chaos/free-ports.ts'
import { RecordedTerminal } from '../cli/recorded-terminal.ts'
import { startTestNode } from '../support/in-process/test-node.ts'
import { example } from '../support/manual/page-examples.ts'
import { PATIENCE_MS } from '../support/patience.ts'
import { stopProcess } from '../support/processes/real-node.ts'
import { repository } from '../support/repository-copy.ts'
import { folderOfTest } from '../support/temporary-folder.ts'
import { copyExample, renderApplication, renderExample } from './application-chart.ts'
import { CHART, HELM_MS_MAX, manifestsIn, missingHelm, podVariables } from './chart.ts'
import { renderNotes } from './chart-notes.ts'

const API_PAGE = 'docs/start/api-on-kubernetes.md'
const NO_PORTS = 'sidecar: { applicationPorts: [] }'

let missing: string | undefined
beforeAll(() => {
  missing = missingHelm()
}, HELM_MS_MAX)
beforeEach(({ skip }) => {
  if (missing !== undefined) skip(missing)
})

function sidecarOf(values: string) {
  const rendered = renderApplication(values)
  const { metadata, spec } = rendered.get('Deployment', 'shop').spec.template
  const [container] = spec.initContainers
  const variables = podVariables(container.env, '10.0.0.7', 'shop-0')
  const { options, warnings } = loadConfiguration({ flags: {}, variables })
  expect(warnings).toEqual([])
  return { rendered, labels: metadata.labels, pod: spec, container, options }
}

test('a sidecar answers only its application, and ends after it', () => {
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
    {
      ports: [{ port: 8085 }],
      from: [
        { ipBlock: { cidr: '169.254.7.127/32' } },
        { ipBlock: { cidr: expect.stringMatching(/\/128$/) } },
      ],
    },
  ])
})

test('without a port for probes, a command starts the application when the node is ready', async () => {
  const node = await startTestNode({
    rules: 'version: 1\nrules: [{ name: a, limits: [{ rate: 1/s }] }]',
  })
  const admin = (await node.listenAdmin('127.0.0.1:0')).replace('http://', '')
  const { container } = sidecarOf(
    `sidecar: { applicationPorts: [] }, env: { WEIR_ADMIN: "${admin}", WEIR_RLS_METRICS: none }`,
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

/** Starts the chart's sidecar without its peers. `host` replaces that of the listener for checks. */
async function startLoneSidecar(host = '127.0.0.1') {
  const [port, seed] = await freePorts(2)
  const { container } = sidecarOf(`sidecar: { port: ${port}, applicationPorts: [] }`)
  const podIp = '127.0.0.2'
  const { WEIR_LISTEN, WEIR_RLS_METRICS } = podVariables(container.env, podIp)
  const env = {
    WEIR_RULES: join(CHART, 'files/rules.yaml'),
    WEIR_LISTEN: WEIR_LISTEN?.replace('127.0.0.1', host),
    WEIR_OPEN_ACCESS: `${host !== '127.0.0.1'}`,
    WEIR_ADMIN: '127.0.0.1:0',
    WEIR_PEER_LISTEN: '127.0.0.1:0',
    WEIR_RLS_METRICS,
    WEIR_SEEDS: `127.0.0.1:${seed}`,
    WEIR_DATA_DIR: 'none',
  }
  const node = spawn(process.execPath, [WEIR_COMMAND, 'serve'], { env, stdio: 'ignore' })
  onTestFinished(() => stopProcess(node, 'SIGKILL'))
  const ask = async (get: { port: unknown; path: string }) =>
    (await fetch(`http://${podIp}:${get.port}${get.path}`)).status
  const { httpGet } = container.livenessProbe
  await expect.poll(() => ask(httpGet), { timeout: PATIENCE_MS }).toBe(200)
  expect(await ask(container.startupProbe.httpGet)).toBe(503)
  return (path: string) => ask({ port, path })
}

test('the kubelet asks an address that takes no checks: a node without its peers is alive, but not ready', async () => {
  const ask = await startLoneSidecar()
  expect(await ask('/v1/gate?rule=demo&key=a')).toBe(404)
})

test.for(['', '0.0.0.0', '127.0.0.2'])(
  'a sidecar whose checks are moved to the host "%s" answers the kubelet there',
  async (host) => {
    const ask = await startLoneSidecar(host)
    expect([await ask('/metrics'), await ask('/v1/gate?rule=demo&key=a')]).toEqual([200, 204])
  },
)

test.for([
  [NO_PORTS, 8080, 'HTTP', '[10.0.0.7]:8080'],
  ['sidecar: { port: 4003, applicationPorts: [4002] }', 4003, 'HTTP', '[10.0.0.7]:4003'],
  [`${NO_PORTS}, tls: { secretName: a }`, 8080, 'HTTPS', '[10.0.0.7]:8080'],
  [`${NO_PORTS}, monitoring: { serviceMonitor: true }`, 8080, 'HTTP', '[10.0.0.7]:8080'],
  [`${NO_PORTS}, env: { WEIR_RLS_METRICS: ":4002" }`, 4002, 'HTTP', ':4002'],
] as const)('with %s, probes start no process, and ask port %i by %s', (row) => {
  const [values, port, scheme, listener] = row
  const { container, options } = sidecarOf(values)
  expect(options.rlsMetrics).toBe(listener)
  expect(container.startupProbe.httpGet).toEqual({ path: '/readyz', port, scheme })
  expect(container.livenessProbe.httpGet).toEqual({ path: '/livez', port, scheme })
})

test.for([
  'tls: { secretName: a, requireClientCertificate: true }',
  'env: { WEIR_RLS_METRICS: "127.0.0.1:9100" }',
  'env: { WEIR_RLS_METRICS: none }',
  'env: { WEIR_RLS_METRICS: none }, monitoring: { serviceMonitor: true }',
])('with %s, the kubelet cannot ask, so both probes run a command', (values) => {
  const { startupProbe, livenessProbe } = sidecarOf(`${NO_PORTS}, ${values}`).container
  expect([startupProbe, livenessProbe]).toMatchObject([
    { exec: { command: ['weir', 'doctor', '--ready'] } },
    { exec: { command: ['weir', 'cluster', 'status'] } },
  ])
})

test.for([
  [
    'sidecar: { applicationPorts: [3000, 8080] }, monitoring: { serviceMonitor: true }',
    8080,
    'sidecar.port',
  ],
  ['sidecar: { port: 3000, applicationPorts: [3000] }', 3000, 'sidecar.port'],
  ['sidecar: { applicationPorts: [9090] }', 9090, 'env.WEIR_ADMIN'],
  ['sidecar: { applicationPorts: [4001] }', 4001, 'another port'],
  ['sidecar: { applicationPorts: [8081] }, rls: { enabled: true }', 8081, 'rls.enabled'],
] as const)('with %s, the policy opens a port of the sidecar, and a warning says so', (row) => {
  const [values, port, fix] = row
  const rendered = renderApplication(values)
  expect(rendered.text).toMatch(new RegExp(`# Warning: .* ${port}\\b.*\\n#.*${fix}`))
  expect(rendered.get('NetworkPolicy').spec.ingress).toContainEqual({
    ports: expect.arrayContaining([{ port }]),
  })
})

test('the notes have the warning about a port, too', () => {
  expect(renderNotes(['mode="sidecar"', 'sidecar.applicationPorts=[8080]'])).toContain(
    '# Warning: sidecar.applicationPorts',
  )
})

test('a sidecar cannot use one port twice', () => {
  const values = 'sidecar: { port: 9090, applicationPorts: [] }'
  expect(() => renderApplication(values)).toThrow(/sidecar\.port: .*9090/)
})

test('the application can have the ports that its sidecar does not use', () => {
  const ports = 'sidecar: { port: 8085, applicationPorts: [6380, 8080, 8081, 9090] }'
  const { options, rendered } = sidecarOf(`${ports}, env: { WEIR_ADMIN: "127.0.0.1:9095" }`)
  expect(rendered.text).not.toContain('Warning')
  expect(options).toMatchObject({ listen: ['127.0.0.1:8085'], admin: '127.0.0.1:9095' })
})

const waiting = (seconds: number) => `sidecar: { applicationPorts: [], waitSeconds: ${seconds} }`

test.for([0, 30, 600])('with a wait of %i s, no probe holds or ends the pod before', (seconds) => {
  const { container, pod } = sidecarOf(waiting(seconds))
  const { WEIR_START_WAIT_MS, WEIR_DATA_DIR } = podVariables(container.env, '10.0.0.7')
  expect(WEIR_START_WAIT_MS).toBe(String(seconds * 1_000))
  const { httpGet, periodSeconds, failureThreshold } = container.startupProbe
  expect([httpGet.path, periodSeconds]).toEqual(['/startupz', 1])
  expect(failureThreshold).toBeGreaterThan(seconds + 60)
  expect(container.livenessProbe.httpGet.path).toBe('/livez')
  expect(container.readinessProbe).toBeUndefined()
  // After a crash, the node finds there that its wait is over.
  expect(container.volumeMounts).toContainEqual({ name: 'weir-data', mountPath: WEIR_DATA_DIR })
  expect(pod.volumes).toContainEqual({ name: 'weir-data', emptyDir: {} })
})

test('with a wait, no missing Secret or ConfigMap keeps the volumes from being mounted', () => {
  const values = `tls: { secretName: a }, redis: { enabled: true, tokenSecretName: b },
    rules: { version: 1, rules: [{ limits_from_request: true }] },
    backups: { enabled: true, claimName: c, tokenSecretName: d },
    volumes: [{ name: e, secret: { secretName: e } }, { name: f, configMap: { name: f } },
      { name: needed, secret: { secretName: g, optional: false } }]`
  const required = (sidecar: string) => {
    const volumes: Record<string, { optional?: boolean }>[] = sidecarOf(`${sidecar}, ${values}`).pod
      .volumes
    return volumes.filter((one) => !one.emptyDir && !(one.secret ?? one.configMap)?.optional)
  }
  expect(required(NO_PORTS)).toHaveLength(8)
  expect(required(waiting(0))).toMatchObject([{ name: 'needed' }])
})

test.for([
  'env: { WEIR_RLS_METRICS: none }',
  // A node without its certificate cannot answer HTTPS.
  'tls: { secretName: a }',
  'tls: { secretName: a, requireClientCertificate: true }',
])('with a wait and %s, both probes accept a node without rules', (values) => {
  const { startupProbe, livenessProbe } = sidecarOf(`${waiting(600)}, ${values}`).container
  const exec = { command: ['weir', 'doctor', '--started'] }
  expect([startupProbe, livenessProbe]).toMatchObject([{ exec }, { exec }])
  expect(startupProbe.failureThreshold * startupProbe.periodSeconds).toBeGreaterThan(660)
})

test('a readiness probe in values of the example still renders, with a warning', () => {
  const { text } = renderExample(
    'weir: { readinessProbe: { httpGet: { path: /readyz, port: 8085 } } }',
  )
  expect(text).toContain('# Warning: readinessProbe')
})

test.for([
  [`${NO_PORTS}, env: { WEIR_START_WAIT_MS: 1 }`, 'set the value `sidecar.waitSeconds` instead'],
  [waiting(601), 'waitSeconds'],
  [waiting(-1), 'waitSeconds'],
  [waiting(0.5), 'waitSeconds'],
] as const)('%s is an error', ([values, message]) => {
  expect(() => renderApplication(values)).toThrow(message)
})

test('the example waits 30 s, or until its sidecar has joined if the wait is null', () => {
  const sidecars = ['', 'weir: { sidecar: { waitSeconds: null } }'].map(
    (values) => renderExample(values).get('Deployment').spec.template.spec.initContainers[0],
  )
  expect(
    sidecars.map(({ env, startupProbe }) => [
      podVariables(env, '10.0.0.7').WEIR_START_WAIT_MS,
      startupProbe.httpGet.path,
    ]),
  ).toEqual([
    ['30000', '/startupz'],
    [undefined, '/readyz'],
  ])
})

test('the lines of rules may end with CR alone', () => {
  const text = 'version: 1\nrules:\n  - name: a\n    limits: unlimited\n'
  const rendered = renderApplication(
    `${NO_PORTS}, rules: ${JSON.stringify(text.replaceAll('\n', '\r'))}`,
  )
  expect(rendered.get('ConfigMap', 'weir-rules').data).toEqual({ 'rules.yaml': text })
})

test('the cluster autoscaler may remove the machine of a sidecar', () => {
  const { metadata, spec } = renderApplication(NO_PORTS).get('Deployment', 'shop').spec.template
  const name = metadata.annotations['cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes']
  expect(spec.volumes.filter((one: object) => 'emptyDir' in one)).toEqual([{ name, emptyDir: {} }])
})

test('a parent chart can pass its own context to `weir.sidecar`', () => {
  expect(renderApplication(NO_PORTS, '.').text).toBe(renderApplication(NO_PORTS).text)
  expect(() => renderApplication(NO_PORTS, '.Values')).toThrow('.Subcharts.ALIAS')
})

/** Runs the commands of the page with these values. Returns what kubectl gets. */
function followPage(values: string): {
  readonly cwd: string
  readonly output: string
  readonly errors: string
} {
  const cwd = dirname(folderOfTest().write('values.yaml', values))
  copyExample(cwd)
  const script = `helm() { node "$0/scripts/helm.mjs" "$@"; }
    weir() { node "$0/dist/bin/main.js" "$@"; }
    kubectl() { cat "$3" >&3; }
    exec 3>&1 >&2
    ${example(API_PAGE, 'sh', 'deploy/sidecar')}`
  const { stdout, stderr } = spawnSync('sh', ['-c', script, repository], { cwd, encoding: 'utf8' })
  return { cwd, output: stdout, errors: stderr }
}

test('a mistake in the rules stops the commands of the page before kubectl', () => {
  const { output, errors } = followPage(example(API_PAGE, 'yaml').replace('100/m', '100/mins'))
  expect(errors).toMatch(
    /configmap\/shop-weir-rules rules\[0\]\.limits\[0\]\.rate rate "100\/mins"/,
  )
  expect(output).toBe('')
})

test('the example is a complete Deployment, whose autoscaler ignores the sidecar', () => {
  const { cwd, output } = followPage(example(API_PAGE, 'yaml'))
  const applied = manifestsIn(output)
  const command = [join(repository, 'scripts/helm.mjs'), 'template', 'shop', 'deploy/sidecar']
  const renderWith = (setting: string) => () =>
    execFileSync('node', [...command, '--set', setting], { cwd, stdio: 'pipe' })
  expect(renderWith('backups.enabled=true')).toThrow('`weir.backups`')
  expect(renderWith('weir.sidecar.port=8080')).toThrow(/8080.*set sidecar\.port/)
  const find = (kind: string) =>
    applied.find((one) => one.kind === kind) ?? expect.unreachable(kind)
  const { replicas, template } = find('Deployment').spec
  const [application, sidecar] = [...template.spec.containers, ...template.spec.initContainers]
  expect(replicas).toBeUndefined()
  expect(find('HorizontalPodAutoscaler').spec).toMatchObject({
    scaleTargetRef: { name: find('Deployment').metadata.name },
    behavior: { scaleDown: { policies: [{ type: 'Percent', value: 10 }] } },
    metrics: [{ type: 'ContainerResource', containerResource: { container: application.name } }],
  })
  expect(sidecar.resources.requests).toEqual({ cpu: '100m', memory: '256Mi' })
  const { WEIR_LISTEN } = podVariables(sidecar.env, '10.0.0.7')
  expect(application.env).toEqual([{ name: 'WEIR_URL', value: `http://${WEIR_LISTEN}` }])
  const own = renderApplication(NO_PORTS).get('Deployment', 'shop').spec.template
  expect(template.metadata.annotations).toEqual(own.metadata.annotations)
  expect(Object.keys(template.spec)).toEqual(expect.arrayContaining(Object.keys(own.spec)))
  const rules = find('ConfigMap').data?.['rules.yaml'] ?? ''
  expect(parseRules(rules, 'rules.yaml').definitions).toHaveLength(3)
  expect(application.ports).toMatchObject([{ containerPort: 3000 }])
  expect(applied.map(({ kind }) => kind)).toEqual(
    expect.arrayContaining(['ServiceMonitor', 'PrometheusRule']),
  )
})

test.for([
  ['', 8080],
  ['weir: { sidecar: { applicationPorts: [] } }', 8080],
  ['{ port: 3000, weir: { sidecar: { applicationPorts: [] } } }', 3000],
  ['{ port: 3000, weir: { sidecar: { applicationPorts: [9100, 3000] } } }', 3000],
  ['weir: { sidecar: { applicationPorts: [5000, 8080] } }', 5000],
] as const)(
  'with the values "%s", the application of the example has port %i',
  ([values, port]) => {
    const [application] = renderExample(values).get('Deployment').spec.template.spec.containers
    expect(application.ports).toEqual([{ name: 'http', containerPort: port }])
  },
)

test.for(['http', '0', '65536', '80.5'])('the example refuses the port %s', (port) => {
  expect(() => renderExample(`port: ${port}`)).toThrow('port: write a number from 1 to 65535')
})

test('a deployment of the example runs at most 100 sidecars, also if old pods end slowly', () => {
  const chart = renderExample()
  const { maxReplicas } = chart.get('HorizontalPodAutoscaler').spec
  const { strategy, minReadySeconds = 0, template } = chart.get('Deployment').spec
  const surge = Math.ceil(
    (maxReplicas * Number.parseInt(strategy.rollingUpdate.maxSurge, 10)) / 100,
  )
  // Each step asks `surge` pods to end, and the next one follows after `minReadySeconds` or later.
  // The kubelet needs some seconds beyond the grace period.
  const endSeconds = template.spec.terminationGracePeriodSeconds + 10
  const ending = surge * Math.ceil(endSeconds / minReadySeconds)
  expect(maxReplicas + surge + ending).toBeLessThanOrEqual(100)
})
