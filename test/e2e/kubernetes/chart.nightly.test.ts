import { randomBytes } from 'node:crypto'
import { mkdtempSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import {
  afterAll,
  beforeAll,
  beforeEach,
  describe,
  expect,
  type TestOptions,
  test,
  vi,
} from 'vitest'
import { parse } from 'yaml'
import { manifestsIn } from '../../deploy/chart.ts'
import { mainCases, runsAllCases } from '../../support/main-cases.ts'
import { example, lineOf } from '../../support/manual/page-examples.ts'
import { Authority } from '../../support/network/certificates.ts'
import { repository } from '../../support/repository-copy.ts'
import { checkOf, type Reply, send, TOKEN, underLoad } from './client.ts'
import { Cluster } from './cluster.ts'
import { startWithWeir } from './images.ts'
import { PAUSE_IMAGE } from './machine.ts'
import { attempt, installPrograms, run } from './programs.ts'
import { NO_DRAIN, pidOfNode, Release, RULES, SLOWLY } from './release.ts'
import { Scraper } from './scraper.ts'

// The chart on a real Kubernetes, with Helm 4. Each test has its own namespace, so `-t` can select it.

const PAGE = 'docs/operation/kubernetes.md'
const BACKUPS_PAGE = 'docs/operation/backups.md'
const RECOVERY_PAGE = 'docs/operation/recovery.md'
const LONG = { timeout: 420_000 }
/** What Pod Security "restricted" asks of each container. */
const WAITING_CONTAINER = {
  name: 'app',
  image: PAUSE_IMAGE,
  securityContext: {
    runAsNonRoot: true,
    allowPrivilegeEscalation: false,
    capabilities: { drop: ['ALL'] },
    seccompProfile: { type: 'RuntimeDefault' },
  },
}

let missing: string | undefined
let cluster: Cluster
beforeAll(async () => {
  missing = await installPrograms()
  if (missing !== undefined) return
  cluster = new Cluster()
  await startWithWeir(cluster)
}, 1_200_000)
afterAll(() => cluster?.stop(), 180_000)
beforeEach(({ skip }) => {
  if (missing !== undefined) skip(`no Kubernetes: ${missing}`)
})

const failuresIn = (replies: readonly Reply[]) => replies.filter(({ status }) => status !== 200)

function describeBeforeRelease(name: string, options: TestOptions, tests: () => void): void {
  if (runsAllCases()) describe(name, options, tests)
}

/** The deployment `shop`, with the lines of the chart's notes. */
async function deploySidecars(
  release: Release,
  replicas: number,
  values = RULES,
  listen = '127.0.0.1:8080',
): Promise<void> {
  await run(release.upgradeCommand(), `${values}\nmode: sidecar\nsidecar: { applicationPorts: [] }`)
  const notes = await run(release.command('helm', 'get', 'notes', 'weir'))
  const { spec } = parse(
    notes.replace('NOTES:', '').replace(/(?<=WEIR_LISTEN, value: ")[^"]+/, listen),
  )
  spec.replicas = replicas
  spec.selector = { matchLabels: spec.template.metadata.labels }
  spec.template.spec.containers = [WAITING_CONTAINER]
  const metadata = { name: 'shop' }
  await release.apply(JSON.stringify({ kind: 'Deployment', apiVersion: 'apps/v1', metadata, spec }))
  await release.rolledOut('deployment/shop')
}

// The first six groups run alone: they disturb the cluster, or count on answers that are not late.
describe('restarts', LONG, () => {
  test.for(mainCases(1, ['cluster', 'daemonset']))(
    'a rolling restart in mode %s fails no check and keeps the counts',
    async (mode, context) => {
      const release = await Release.prepare(cluster, context)
      const workload = mode === 'cluster' ? 'statefulset/weir' : 'daemonset/weir'
      await release.upgrade(`${RULES}mode: ${mode}\nreplicas: 2`)
      expect(await release.admitted('a')).toBe(100)
      const before = (await release.pods()).map(({ uid }) => uid)
      const check = checkOf(await release.url(), 'slow', 'load')
      const replies = await underLoad(cluster.machines[0], check, async () => {
        await release.kubectl('rollout', 'restart', workload)
        await release.rolledOut(workload)
        const old = async () => (await release.pods()).filter(({ uid }) => before.includes(uid))
        await expect.poll(old, SLOWLY).toEqual([])
      })
      await context.annotate(`${failuresIn(replies).length} of ${replies.length} checks failed`)
      expect(replies.length).toBeGreaterThan(200)
      expect(failuresIn(replies)).toEqual([])
      expect(await release.admitted('a')).toBe(0)
    },
  )
})

describe('an upgrade of nodes without an access token', LONG, () => {
  test('is refused until callers can have one, and then fails no check', async (context) => {
    const release = await Release.prepare(cluster, context)
    const values = `${RULES}replicas: 2\n`
    const withoutToken = JSON.stringify({ data: { 'data.token': null } })
    await release.kubectl('patch', 'secret/weir-cluster-key', `--patch=${withoutToken}`)
    await release.upgrade(`${values}openAccess: true`)
    expect(await release.admitted('a')).toBe(100)
    const url = await release.url()
    const statusOfStranger = async () => {
      const [reply] = await send(cluster.machines[0], [{ url: `${url}/v1/gate?rule=slow&key=b` }])
      return reply?.status
    }
    expect(await statusOfStranger()).toBe(204)

    const replies = await underLoad(cluster.machines[0], checkOf(url, 'slow', 'load'), async () => {
      const { status, stderr } = await attempt(release.upgradeCommand(), values)
      expect(status).toBe(1)
      expect(stderr).toMatch(/has no access token.*openAccess: true/s)
      await release.shell(lineOf(stderr, 'kubectl patch'))
      await release.upgrade(values)
    })
    expect(replies.length).toBeGreaterThan(200)
    expect(failuresIn(replies)).toEqual([])
    expect(await release.admitted('a')).toBe(0)
    expect(await statusOfStranger()).toBe(401)

    for (const mode of ['daemonset', 'sidecar']) {
      const changed = `${values}mode: ${mode}\nsidecar: { applicationPorts: [] }`
      const { stderr } = await attempt(release.upgradeCommand(), changed)
      expect(stderr).toContain('this release runs as `cluster`')
    }
  })
})

describeBeforeRelease('fleets', LONG, () => {
  test('sidecars are deployed, scaled in and deleted by force: no count is lost, no alert stays', async (context) => {
    const release = await Release.prepare(cluster, context)
    // The test sends its checks from outside the pods.
    await deploySidecars(
      release,
      9,
      `${RULES}openAccess: true\nresources: { requests: { cpu: 50m } }`,
      ':8080',
    )
    const pods = () => release.pods('weir=weir')
    const admitted = async () => release.admitted('a', (await pods())[0]?.url)
    const settle = async (replicas: number) => {
      await release.rolledOut('deployment/shop')
      await expect.poll(pods, SLOWLY).toHaveLength(replicas)
      expect(await admitted()).toBe(0)
    }
    expect(await admitted()).toBe(100)
    await release.kubectl('rollout', 'restart', 'deployment/shop')
    await settle(9)
    await release.kubectl('scale', 'deployment/shop', '--replicas=3')
    await settle(3)
    const values = `${RULES}mode: sidecar\nsidecar: { applicationPorts: [] }`
    const rendered = manifestsIn(await release.template(values, '--set=monitoring.alerts=true'))
    const prometheus = Scraper.hurried(
      cluster,
      release.namespace,
      rendered.find(({ kind }) => kind === 'PrometheusRule')?.spec,
    )
    context.onTestFinished(() => prometheus.stop())
    const [deleted, kept] = await pods()
    // The kubelet sends SIGTERM even then. A stopped process does not use it to leave in order.
    process.kill(pidOfNode(deleted?.name ?? ''), 'SIGSTOP')
    await release.kubectl('delete', 'pod', deleted?.name ?? '', '--force', '--grace-period=0')
    const log = async () => await release.kubectl('logs', kept?.name ?? '', '-c', 'weir')
    await expect.poll(log, SLOWLY).toContain('"evidence":"unlisted"')
    await settle(3)
    expect(await release.doctor(kept?.name ?? '')).toMatchObject({
      members: 'pass',
      partition: 'pass',
      copies: 'pass',
    })
    const { stdout } = await release.weir(kept?.name ?? '', 'cluster', 'status', '--json')
    expect(stdout).toMatch(new RegExp(`"zone": ?"${kept?.machine}"`))
    await expect.poll(() => prometheus.labels('up == 1', 'node'), SLOWLY).toHaveLength(3)
    // All machines share the cores of this one, so latencies say nothing.
    const alerts = () => prometheus.labels('ALERTS{alertname!="WeirLatencyHigh"}', 'alertname')
    await expect.poll(alerts, SLOWLY).toEqual([])
  }, 900_000)
})

describeBeforeRelease('nodes', LONG, () => {
  test('scaling, evictions and a new installation keep the counts', async (context) => {
    const release = await Release.prepare(cluster, context)
    const evict = async (name: string) => {
      const path = `/api/v1/namespaces/${release.namespace}/pods/${name}/eviction`
      const eviction = { kind: 'Eviction', apiVersion: 'policy/v1', metadata: { name } }
      const command = release.command('kubectl', 'create', `--raw=${path}`, '--filename=-')
      return (await attempt(command, JSON.stringify(eviction))).stderr
    }
    await release.upgrade(`${RULES}replicas: 1`)
    expect(await release.admitted('a')).toBe(100)
    const check = checkOf(await release.url(), 'slow', 'load')
    const replies = await underLoad(cluster.machines[0], check, async () => {
      await release.upgrade(`${RULES}replicas: 3`)
      await expect.poll(() => evict('weir-0'), SLOWLY).toBe('')
      expect(await evict('weir-1')).toContain('disruption budget')
      await release.upgrade(`${RULES}replicas: 2`)
      await expect.poll(() => release.pods(), SLOWLY).toHaveLength(2)
    })
    expect(replies.length).toBeGreaterThan(200)
    expect(failuresIn(replies)).toEqual([])
    await run(release.command('helm', 'uninstall', 'weir'))
    await expect.poll(() => release.pods(), SLOWLY).toEqual([])
    await release.upgrade(`${RULES}replicas: 2`, NO_DRAIN)
    expect(await release.admitted('a')).toBe(0)
  })

  test('a pod that starts while DNS pauses gets no checks, and is not exact', async (context) => {
    const release = await Release.prepare(cluster, context)
    await release.upgrade(RULES, NO_DRAIN)
    await cluster.withoutDns(async () => {
      await release.kubectl('delete', 'pod', 'weir-1')
      const restarted = async () => (await release.pods()).find(({ name }) => name === 'weir-1')
      await expect.poll(restarted, SLOWLY).toMatchObject({ isRunning: true })
      // At this moment, a node that does not wait for the others becomes ready.
      await expect.poll(() => release.kubectl('logs', 'weir-1'), SLOWLY).toContain('joined_alone')
      const { url = '' } = (await restarted()) ?? {}
      const [readiness] = await send(cluster.machines[0], [{ url: `${url}/readyz` }])
      expect(readiness?.status).toBe(503)
      expect(await release.admitted('a')).toBe(100)
      expect(await release.check(url)).toMatchObject({ consistency: 'partitioned' })
    })
    await expect.poll(() => release.readyPods(), SLOWLY).toBe(3)
    expect(await release.admitted('a')).toBe(0)
  })

  test('pods are spread, and limits survive lost machines', async (context) => {
    const release = await Release.prepare(cluster, context)
    const [first, second, third] = cluster.machines
    // Without a rule of the chart, this preference puts several pods on the first machine.
    const matchFields = [{ key: 'metadata.name', operator: 'In', values: [first.name] }]
    const preferred = [{ weight: 1, preference: { matchFields } }]
    const nodeAffinity = { preferredDuringSchedulingIgnoredDuringExecution: preferred }
    const rules = `${RULES}  defaults: { on_partition: share }\n`
    await release.upgrade(`${rules}pod: ${JSON.stringify({ affinity: { nodeAffinity } })}`)
    const pods = await release.pods()
    expect(new Set(pods.map(({ machine }) => machine)).size).toBe(3)
    const { name = '', url = '' } = pods.find(({ machine }) => machine === first.name) ?? {}
    const check = () => release.check(url)
    try {
      await third.setLink('down')
      await expect.poll(check, SLOWLY).toMatchObject({ weight: expect.closeTo(2 / 3) })
      await second.setLink('down')
      await expect.poll(check, SLOWLY).toMatchObject({ weight: expect.closeTo(1 / 3) })
      // In the page, the first pod survives.
      const names = [name, ...pods.map((pod) => pod.name).filter((it) => it !== name)]
      for (const line of example(PAGE, 'sh', 'forget').trim().split('\n')) {
        const command = line.replace(/weir-(\d)/g, (_, index) => names[index] ?? '')
        await vi.waitFor(() => release.shell(command), SLOWLY)
      }
      await expect.poll(check, SLOWLY).toMatchObject({ consistency: 'exact', weight: 1 })
      expect(await release.admitted('a', url)).toBe(100)
    } finally {
      for (const machine of [second, third]) await machine.setLink('up')
    }
  })
})

describeBeforeRelease('backups', LONG, () => {
  const QUOTA = `${RULES}    - { name: api, limits: [{ rate: 1000/month }] }\n`
  const CUSTOMER = ['--rule=api', '--key=acme']
  const NEVER = '0 0 31 2 *'

  /** Creates the claim and the Secret that the manual asks for. Returns the values of the chart. */
  async function prepareBackups(release: Release): Promise<string> {
    const { backups } = parse(example(BACKUPS_PAGE, 'yaml', 'claimName'))
    const token = `--from-literal=admin.token=${randomBytes(32).toString('hex')}`
    await release.kubectl('create', 'secret', 'generic', backups.tokenSecretName, token)
    const metadata = { name: backups.claimName }
    const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '64Mi' } } }
    await release.apply(
      JSON.stringify({ kind: 'PersistentVolumeClaim', apiVersion: 'v1', metadata, spec }),
    )
    return `${QUOTA}backups: ${JSON.stringify({ ...backups, schedule: NEVER, keep: 2 })}`
  }

  /** Lets Kubernetes start the backup Job, and waits until one has succeeded. */
  async function backUpOnSchedule(release: Release): Promise<void> {
    const setSchedule = (schedule: string) =>
      run(
        release.upgradeCommand('--reuse-values', '--no-hooks'),
        JSON.stringify({ backups: { schedule } }),
      )
    const status = (field: string) =>
      release.kubectl('get', 'cronjob/weir-backup', `--output=jsonpath={.status.${field}}`)
    await setSchedule('* * * * *')
    await expect.poll(() => status('lastSuccessfulTime'), SLOWLY).not.toBe('')
    await setSchedule(NEVER)
    await expect.poll(() => status('active'), SLOWLY).toBe('')
  }

  test.for([
    { mode: 'sidecar', workload: 'deployment/shop', selector: 'weir=weir' },
    { mode: 'cluster', workload: 'statefulset/weir', selector: 'app=weir' },
  ])(
    'backups bring back usage and limits after all pods and their data are lost, in mode $mode',
    async ({ mode, workload, selector }, context) => {
      const release = await Release.prepare(cluster, context)
      const values = await prepareBackups(release)
      if (mode === 'sidecar') await deploySidecars(release, 2, values)
      else await release.upgrade(`${values}\nreplicas: 2`, NO_DRAIN)
      const weir = async (...words: string[]) => {
        const [pod] = await release.pods(selector)
        const { status, stdout, stderr } = await release.weir(pod?.name ?? '', ...words, '--json')
        expect(status, stderr).toBe(0)
        return JSON.parse(stdout)
      }
      const use = (cost: number) => weir('check', ...CUSTOMER, `--cost=${cost}`)
      await weir('limits', 'set', ...CUSTOMER, '--limits=5000/month', '--wait-all')
      expect(await use(600)).toMatchObject({ limit: 5_000, remaining: 4_400 })
      await backUpOnSchedule(release)

      await release.loseNodes(workload, selector)
      const restored = { limit: 5_000, remaining: 4_370 }
      await use(30)
      await expect.poll(() => use(0), SLOWLY).toMatchObject(restored)

      // A restore by hand counts nothing twice.
      const restore = example(PAGE, '', 'job/weir-restore')
      await release.shell(lineOf(restore, 'kubectl create'))
      // `kubectl logs` fails until the container has started.
      await release.shell(lineOf(restore, 'kubectl wait'))
      const output = await release.shell(lineOf(restore, 'kubectl logs'))
      await release.shell(lineOf(restore, 'kubectl delete'))
      expect(await use(0), output).toMatchObject(restored)
    },
  )
})

describeBeforeRelease('the cluster key', LONG, () => {
  test('changes by the steps of the manual: no check fails, counts stay, and an older backup fits', async (context) => {
    const release = await Release.prepare(cluster, context)
    const folder = mkdtempSync(join(cluster.folder, 'operator-'))
    const shell = (lines: string) => release.shell(lines.replace(/\bPOD\b/g, 'weir-0'), folder)
    const mountedKeys = async () => {
      const { stdout } = await release.weir(
        'weir-1',
        'keyring',
        'list',
        '/run/secrets/weir/secret.key',
      )
      return stdout.match(/^\S+(?= +(primary|accepted))/gm)
    }
    const containers = () =>
      release.kubectl('get', 'pods', '--selector=app=weir', '--output=jsonpath={..containerID}')
    await release.upgrade(RULES, NO_DRAIN)
    expect(await release.admitted('a')).toBe(100)
    await shell(example(PAGE, '', 'weir backup -'))
    const before = { keys: await mountedKeys(), containers: await containers() }
    expect(before.keys).toHaveLength(1)

    const check = checkOf(await release.url(), 'slow', 'load')
    const replies = await underLoad(cluster.machines[0], check, async () => {
      await shell(example(PAGE, 'sh', 'weir keyring'))
      // Nodes cut off a peer that has only the old key after about 5 s.
      await delay(10_000)
    })
    await context.annotate(`${failuresIn(replies).length} of ${replies.length} checks failed`)
    expect(replies.length).toBeGreaterThan(200)
    expect(failuresIn(replies)).toEqual([])
    const answers = replies.map(({ body }) => JSON.parse(body))
    expect(answers.filter(({ allowed }) => allowed)).toHaveLength(5)
    expect(answers.filter(({ consistency }) => consistency === 'partitioned')).toEqual([])
    const keys = await mountedKeys()
    expect(keys).toHaveLength(1)
    expect(keys).not.toEqual(before.keys)
    expect(await containers()).toBe(before.containers)
    const token = ['get', 'secret/weir-cluster-key', '--output=jsonpath={.data.data\\.token}']
    expect(atob(await release.kubectl(...token))).toBe(TOKEN)
    expect(await release.admitted('a')).toBe(0)
    expect(await release.admitted('b')).toBe(100)

    // Only the operator's files survive, so the new nodes have never had the old key.
    await run(release.command('helm', 'uninstall', 'weir'))
    await expect.poll(() => release.pods(), SLOWLY).toEqual([])
    await release.kubectl('delete', 'secrets,persistentvolumeclaims', '--all')
    symlinkSync(join(repository, 'deploy'), join(folder, 'deploy'))
    symlinkSync('counts.backup', join(folder, 'last.backup'))
    writeFileSync(join(folder, 'weir.yaml'), `${RULES}replicas: 2`)
    writeFileSync(join(folder, 'data.token'), TOKEN)
    await shell(
      example(RECOVERY_PAGE, 'sh', 'helm upgrade').replace(
        'secret.key',
        '$& --from-file=data.token',
      ),
    )
    await shell(example(RECOVERY_PAGE, 'sh', 'kubectl exec'))
    const [pod] = await release.pods()
    expect(await release.admitted('a', pod?.url)).toBe(0)
    expect(await release.admitted('b', pod?.url)).toBe(100)
  })
})

// Concurrent tests need the `expect` of their context.
describeBeforeRelease('values', { ...LONG, concurrent: true }, () => {
  test('`mode: off` works, and invalid rules fail the upgrade', async (context) => {
    const { expect } = context
    const release = await Release.prepare(cluster, context)
    const withMode = (mode: string) =>
      `${RULES.replace('slow,', `slow, mode: ${mode},`)}replicas: 1`
    await release.upgrade(withMode('off'), NO_DRAIN)
    expect(await release.admitted('a')).toBe(240)
    const rules = () => release.kubectl('get', 'configmap/weir-rules', '--output=yaml')
    const before = await rules()
    // Only Weir knows that names must differ.
    const twice = `${RULES}    - { name: slow, limits: [{ rate: 1/s }] }\nreplicas: 1`
    const { status, stderr } = await attempt(release.upgradeCommand(NO_DRAIN), twice)
    expect(status).toBe(1)
    expect(stderr).toMatch(/rules\.yaml:\d+.*slow/)
    expect(await rules()).toBe(before)
    await release.upgrade(withMode('enforce'), NO_DRAIN)
    let round = 0
    await expect.poll(() => release.admitted(`b${round++}`), SLOWLY).toBe(100)
  })

  test('alerts fire if pods are pending or gone', async (context) => {
    const { expect } = context
    const release = await Release.prepare(cluster, context)
    await release.upgrade(RULES, NO_DRAIN)
    const rendered = manifestsIn(await release.template(RULES, '--set=monitoring.alerts=true'))
    const { spec } = rendered.find(({ kind }) => kind === 'PrometheusRule') ?? {}
    const prometheus = Scraper.hurried(cluster, release.namespace, spec)
    context.onTestFinished(() => prometheus.stop())
    const alerts = (state: string) => {
      const names = 'WeirNodesMissing|WeirClusterDown'
      return prometheus.labels(`ALERTS{alertname=~"${names}",alertstate=~"${state}"}`, 'alertname')
    }
    await expect.poll(() => prometheus.labels('up == 1', 'node'), SLOWLY).toHaveLength(3)
    await expect.poll(() => alerts('.+'), SLOWLY).toEqual([])
    const nowhere = {
      updateStrategy: { type: 'OnDelete', rollingUpdate: null },
      template: { spec: { nodeSelector: { disk: 'none' } } },
    }
    await release.kubectl('patch', 'statefulset/weir', '-p', JSON.stringify({ spec: nowhere }))
    await release.kubectl('delete', 'pods', 'weir-1', 'weir-2')
    await expect.poll(() => alerts('firing'), SLOWLY).toEqual(['WeirNodesMissing'])
    await release.kubectl('delete', 'statefulset/weir')
    await expect.poll(() => alerts('firing'), SLOWLY).toContain('WeirClusterDown')
  })

  test.for(['a certificate', 'client certificates'])(
    'TLS with %s from a Secret',
    async (variant, context) => {
      const { expect } = context
      const release = await Release.prepare(cluster, context)
      const authority = new Authority()
      context.onTestFinished(() => authority.remove())
      const issued = authority.issue('weir', 'weir', ['weir'])
      const files = { 'tls.crt': issued.cert, 'tls.key': issued.key, 'ca.crt': authority.cert }
      const flags = Object.entries(files).map(([name, path]) => `--from-file=${name}=${path}`)
      await release.kubectl('create', 'secret', 'generic', 'tls', ...flags)
      const isMutual = variant === 'client certificates'
      const tls = `tls: { secretName: tls, requireClientCertificate: ${isMutual} }`
      await release.upgrade(`${RULES}replicas: 1\n${tls}`)
      const healthy = { reachable: 'pass', ready: 'pass', members: 'pass' }
      expect(await release.doctor('weir-0')).toMatchObject(healthy)
      expect(await release.helmTest()).toMatchObject({ status: 0 })
      const [cert, key, ca] = Object.values(files).map((path) => readFileSync(path, 'utf8'))
      const check = { ...checkOf(await release.url('https'), 'slow', 'a'), ca, servername: 'weir' }
      const replies = await send(cluster.machines[0], [{ ...check, cert, key }, check])
      expect(replies.map(({ status }) => status)).toEqual([200, isMutual ? 0 : 200])
    },
  )

  test('clients behind a proxy with the access token have their own limits', async (context) => {
    const { expect } = context
    const release = await Release.prepare(cluster, context)
    const admittedClients = async () => {
      const url = `${await release.url()}/v1/forward-auth`
      const original = { 'x-forwarded-method': 'GET', 'x-forwarded-uri': '/', 'weir-token': TOKEN }
      const requests = Array.from({ length: 20 }, (_, index) => {
        return { url, headers: { ...original, 'x-forwarded-for': `192.0.2.${index + 1}` } }
      })
      const replies = await send(cluster.machines[0], requests)
      return replies.filter(({ status }) => status >= 200 && status < 300).length
    }
    await release.upgrade(`${RULES}replicas: 1`, NO_DRAIN)
    await expect.poll(admittedClients, SLOWLY).toBe(20)
  })
})

describe.concurrent('the manual', LONG, () => {
  test('installs three nodes with its rule', async (context) => {
    const { expect } = context
    const release = await Release.prepare(cluster, context)
    await release.kubectl('delete', 'secret', 'weir-cluster-key')
    const folder = mkdtempSync(join(cluster.folder, 'clone-'))
    symlinkSync(join(repository, 'deploy'), join(folder, 'deploy'))
    const values = example(PAGE, 'yaml', '# weir.yaml').replace('mode: sidecar', 'mode: cluster')
    writeFileSync(join(folder, 'weir.yaml'), values)
    const lines = example(PAGE, 'sh', 'helm upgrade')
    await release.shell(
      lines.replace(/kubectl create.*\n/, () => example(PAGE, 'sh', 'data.token')),
      folder,
    )
    expect(await release.readyPods()).toBe(3)
    const url = await release.url()
    await expect.poll(() => release.check(url, 'per-user'), SLOWLY).toMatchObject({ allowed: true })
  })
})

describeBeforeRelease('installations', { ...LONG, concurrent: true }, () => {
  test('autoscaling by `helm template` stops no pod', async (context) => {
    const { expect } = context
    const release = await Release.prepare(cluster, context)
    const replicas = () => release.kubectl('get', 'sts/weir', '--output=jsonpath={.spec.replicas}')
    const uids = async () => (await release.pods()).map(({ uid }) => uid)
    await release.apply(await release.template(RULES))
    await release.rolledOut()
    const before = await uids()
    // Kubernetes must also accept the hooks with other rules.
    const scaled = `${RULES.replace('5/d', '6/d')}autoscaling: { enabled: true }`
    await release.apply(await release.template(scaled))
    expect(await replicas()).toBe('3')
    const without = await release.template(scaled, '--no-hooks', '--set=replicas=null')
    await run(release.command('kubectl', 'apply', 'set-last-applied', '--filename=-'), without)
    await release.kubectl('scale', 'statefulset/weir', '--replicas=4')
    await release.apply(without)
    expect(await replicas()).toBe('4')
    await release.rolledOut()
    expect(await uids()).toEqual(expect.arrayContaining(before))
  })

  test('the values of a platform team apply, and `helm test` can fail', async (context) => {
    const { expect } = context
    const release = await Release.prepare(cluster, context)
    await release.kubectl('create', 'configmap', 'site', '--from-literal=region=west')
    const values = [
      'replicas: 1',
      'image: { repository: weir, tag: local, pullPolicy: Never }',
      'commonLabels: { team: edge }',
      // As OpenShift chooses them.
      'securityContext: { runAsUser: 1000680000 }',
      'podSecurityContext: { fsGroup: 1000680000 }',
      'readinessProbe: { periodSeconds: 1 }',
      'podDisruptionBudget: { minAvailable: 1 }',
      'env: { WEIR_REGION: { valueFrom: { configMapKeyRef: { name: site, key: region } } } }',
    ]
    await release.upgrade(RULES + values.join('\n'), NO_DRAIN)
    expect(await release.pods('app=weir,team=edge')).toHaveLength(1)
    expect((await release.weir('weir-0', 'cluster', 'status')).stdout).toContain('west')
    expect(await release.helmTest()).toMatchObject({ status: 0 })
    await release.kubectl('delete', 'statefulset/weir', '--cascade=foreground')
    const stdout = expect.stringMatching(/FAIL +reachable/)
    expect(await release.helmTest()).toMatchObject({ status: 1, stdout })
  })

  test('an application with the lines of the notes has a sidecar, also alone', async (context) => {
    const { expect } = context
    const release = await Release.prepare(cluster, context)
    await deploySidecars(release, 1)
    const check = (pod: string) => release.weir(pod, 'check', '--rule=slow', '--key=a', '--cost=5')
    const [first] = await release.pods('weir=weir')
    expect(await check(first?.name ?? '')).toMatchObject({ status: 0 })
    await release.kubectl('scale', 'deployment/shop', '--replicas=2')
    await release.rolledOut('deployment/shop')
    const second = (await release.pods('weir=weir')).find(({ uid }) => uid !== first?.uid)
    expect(await check(second?.name ?? '')).toMatchObject({ status: 5 })
  })
})
