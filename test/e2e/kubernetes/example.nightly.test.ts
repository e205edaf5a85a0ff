import { randomBytes } from 'node:crypto'
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, expect, type TestContext, test } from 'vitest'
import { parse, stringify } from 'yaml'
import { writePreSharedKey } from '../../../src/cli/commands/keygen.ts'
import { copyExample, renderExample } from '../../deploy/application-chart.ts'
import { readRepositoryFile } from '../../deploy/read-file.ts'
import { runsAllCases } from '../../support/main-cases.ts'
import { example } from '../../support/manual/page-examples.ts'
import { within } from '../../support/processes/real-node.ts'
import { checkOf, type Request, send, underLoad } from './client.ts'
import { Cluster } from './cluster.ts'
import { buildApplicationImage, startWithWeir } from './images.ts'
import { PAUSE_IMAGE } from './machine.ts'
import { installPrograms, run } from './programs.ts'
import { type Pod, pidOfNode, Release, RULES, SLOWLY } from './release.ts'

// The example deploy/sidecar on a real Kubernetes.

const LONG = { timeout: 600_000 }
const BATCH_KEYS = 1_000
const { weir, ...application } = parse(readRepositoryFile('deploy/sidecar/values.yaml'))

let missing: string | undefined
let cluster: Cluster
beforeAll(async () => {
  missing = await installPrograms()
  if (missing !== undefined) return
  cluster = new Cluster()
  await startWithWeir(cluster)
  await cluster.importImage(await buildApplicationImage(cluster.folder, 'shop'))
}, 1_200_000)
afterAll(() => cluster?.stop(), 180_000)
beforeEach(({ skip }) => {
  if (missing !== undefined) skip(`no Kubernetes: ${missing}`)
})

/** The values of the example, with the further rule `slow`. */
function valuesWith(resources = weir.resources): object {
  const perUser = { name: 'per-user', limits: [{ rate: '100/m' }], overshoot: '25%' }
  const rules = { version: 1, rules: [perUser, ...parse(RULES).rules.rules] }
  return { ...application, weir: { ...weir, rules, resources, acceptQuotaLoss: true } }
}

/** Follows the manual. */
async function deploy(
  context: TestContext,
  values = valuesWith(),
  prepared?: Release,
): Promise<Release> {
  const release = prepared ?? (await Release.prepare(cluster, context))
  const folder = mkdtempSync(join(cluster.folder, 'example-'))
  copyExample(folder)
  writeFileSync(join(folder, 'values.yaml'), stringify(values))
  await release.kubectl('delete', 'secret/weir-cluster-key')
  await release.shell(example('docs/start/api-on-kubernetes.md', 'sh', 'keygen'), folder)
  await release.shell(example('docs/start/api-on-kubernetes.md', 'sh', 'deploy/sidecar'), folder)
  // The autoscaler does the same, but only after 15 s.
  await release.kubectl('scale', 'deployment/shop', `--replicas=${application.minReplicas}`)
  return release
}

/** Waits until exactly so many pods exist, and all are ready. */
async function settled(release: Release, count: number): Promise<[Pod, Pod, Pod, ...Pod[]]> {
  const readiness = async () => (await release.pods('app=shop')).map(({ isReady }) => isReady)
  await expect.poll(readiness, SLOWLY).toEqual(Array(count).fill(true))
  return (await release.pods('app=shop')) as [Pod, Pod, Pod]
}

function batchOf(url: string, prefix: number): Request {
  const keys = Array.from({ length: BATCH_KEYS }, (_, index) => `${prefix}-${index}`)
  return { ...checkOf(url, 'slow', ''), body: JSON.stringify({ rule: 'slow', keys }) }
}

function peakMibOf({ name }: Pod): number {
  const [, kib] =
    /VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pidOfNode(name)}/status`, 'utf8')) ?? []
  return Math.round(Number(kib) / 1024)
}

test(
  'it runs with no setting but the images, and its pods share one limit',
  LONG,
  async (context) => {
    const release = await deploy(context, { image: 'shop:local', weir: { image: 'weir:local' } })
    const [first, ...others] = await settled(release, 3)
    const isAllowed = async ({ url }: Pod) => {
      const body = JSON.stringify({ rule: 'per-user', key: 'ada', cost: 100 })
      const [reply] = await send(cluster.machines[0], [{ ...checkOf(url, '', ''), body }])
      return JSON.parse(reply?.body ?? '').allowed
    }
    expect(await isAllowed(first)).toBe(true)
    expect(await Promise.all(others.map(isAllowed))).toEqual([false, false])
  },
)

test(
  'it scales from 3 pods to 10 and back: no check fails, no count is lost, and its keys fit',
  LONG,
  async (context) => {
    const release = await deploy(context)
    await settled(release, 3)
    const url = `http://${await release.kubectl('get', 'service/shop', '--output=jsonpath={.spec.clusterIP}')}`
    await expect.poll(() => release.check(url), SLOWLY).toMatchObject({ allowed: true })
    expect(await release.admitted('a', url)).toBe(100)
    // This cluster has no metrics, so the autoscaler only follows its bounds.
    const scale = async (count: number) => {
      const patch = JSON.stringify({ spec: { minReplicas: count, maxReplicas: count } })
      await release.kubectl('patch', 'hpa/shop', `--patch=${patch}`)
      const pods = await settled(release, count)
      expect(pods.filter(({ sidecarRestarts }) => sidecarRestarts !== 0)).toEqual([])
      expect(await release.admitted('a', url)).toBe(0)
    }
    const replies = await underLoad(
      cluster.machines[0],
      checkOf(url, 'per-user', 'load'),
      async () => {
        await scale(10)
        // With more than 8 nodes, a key has only three copies, so the scale-in must hand them over.
        expect(await release.admitted('b', url)).toBeGreaterThanOrEqual(100)
        await scale(3)
      },
    )
    const failures = replies.filter(({ status }) => status !== 200)
    await context.annotate(`${failures.length} of ${replies.length} checks failed`)
    expect(replies.length).toBeGreaterThan(200)
    expect(await release.admitted('b', url)).toBe(0)

    const length = weir.env.WEIR_KEYS_MAX / BATCH_KEYS
    const filled = await send(
      cluster.machines[0],
      Array.from({ length }, (_, index) => batchOf(url, index)),
    )
    expect(filled.filter(({ status }) => status !== 200)).toEqual([])
    const peaks = (await settled(release, 3)).map(peakMibOf)
    await context.annotate(`peak memory with all keys: ${peaks.join(', ')} MiB`)
    expect(Math.max(...peaks)).toBeLessThan(Number.parseInt(weir.resources.requests.memory, 10))
    expect(failures).toEqual([])
  },
)

const QUOTA = { version: 1, rules: [{ name: 'api', limits: [{ rate: '1000/month' }] }] }

async function remainingAt({ url }: Pod, cost = 0): Promise<unknown> {
  const body = JSON.stringify({ rule: 'api', key: 'acme', cost })
  const [reply] = await send(cluster.machines[0], [{ ...checkOf(url, '', ''), body }])
  return reply?.status === 200 ? JSON.parse(reply.body).remaining : reply
}

test('with backups, quotas are back after a scale to zero', LONG, async (context) => {
  const release = await Release.prepare(cluster, context)
  const { backups } = parse(example('docs/operation/backups.md', 'yaml', 'claimName'))
  const token = `--from-literal=admin.token=${randomBytes(32).toString('hex')}`
  await release.kubectl('create', 'secret', 'generic', backups.tokenSecretName, token)
  const metadata = { name: backups.claimName }
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '64Mi' } } }
  await release.apply(
    JSON.stringify({ kind: 'PersistentVolumeClaim', apiVersion: 'v1', metadata, spec }),
  )
  await deploy(context, { ...application, weir: { ...weir, rules: QUOTA, backups } }, release)
  const [before] = await settled(release, 3)
  expect(await remainingAt(before, 900)).toBe(100)
  await release.kubectl('create', 'job', 'hourly', '--from=cronjob/shop-weir-backup')
  await release.completed('hourly')

  await release.loseNodes('deployment/shop', 'app=shop')
  const [after] = await settled(release, 3)
  await context.annotate(`left when the pods are ready: ${await remainingAt(after)}`)
  await expect.poll(() => remainingAt(after), SLOWLY).toBe(100)
})

test(
  'with a wrong cluster key, a deployment waits, and the old pods serve',
  LONG,
  async (context) => {
    const sidecar = { ...weir.sidecar, waitSeconds: 5 }
    const values = { ...weir, sidecar, rules: QUOTA, acceptQuotaLoss: true }
    const release = await deploy(context, { ...application, weir: values })
    const old = await settled(release, 3)
    expect(await remainingAt(old[0], 900)).toBe(100)
    const wrongKey = join(cluster.folder, 'wrong.key')
    await writePreSharedKey(wrongKey)
    const setKey = (key: string) => {
      const patch = JSON.stringify({ data: { 'secret.key': key } })
      return release.kubectl('patch', 'secret/weir-cluster-key', `--patch=${patch}`)
    }
    const path = '--output=jsonpath={.data.secret\\.key}'
    const rightKey = await release.kubectl('get', 'secret/weir-cluster-key', path)
    await setKey(readFileSync(wrongKey, 'base64'))
    await release.kubectl('rollout', 'restart', 'deployment/shop')

    const newPods = async () =>
      (await release.pods('app=shop')).filter(({ uid }) => old.every((one) => one.uid !== uid))
    const log = async () =>
      release.kubectl('logs', (await newPods())[0]?.name ?? '', '--container=weir').catch(() => '')
    await expect.poll(log, SLOWLY).toContain('"start_problem","cause":"refused"')
    // Four times the start wait.
    const wait = [
      'wait',
      '--for=condition=Ready',
      '--timeout=20s',
      `pod/${(await newPods())[0]?.name}`,
    ]
    await expect(release.kubectl(...wait)).rejects.toThrow('timed out')
    expect(await newPods()).toMatchObject([{ isRunning: false }])
    expect(await Promise.all(old.map((pod) => remainingAt(pod)))).toEqual([100, 100, 100])

    await setKey(rightKey)
    // The kubelet needs up to two minutes for a changed Secret.
    const isServing = async () => (await newPods())[0]?.isReady
    await expect.poll(isServing, { ...SLOWLY, timeout: 240_000 }).toBe(true)
    const [joined] = await newPods()
    expect(await remainingAt(joined as Pod)).toBe(100)
  },
)

if (runsAllCases()) {
  test(
    'a deployment of the most pods stays within 100, with those that end',
    LONG,
    async (context) => {
      const release = await Release.prepare(cluster, context)
      const deployment = renderExample().get('Deployment')
      const { spec } = deployment.spec.template
      // The worst case: pods are ready at once, and need the whole grace period to end.
      const lifecycle = { preStop: { sleep: { seconds: spec.terminationGracePeriodSeconds } } }
      const { name, securityContext } = spec.containers[0]
      spec.containers = [{ name, image: PAUSE_IMAGE, securityContext, lifecycle }]
      spec.initContainers = undefined
      spec.volumes = undefined
      deployment.spec.replicas = application.maxReplicas
      await release.apply(JSON.stringify(deployment))
      await release.rolledOut('deployment/weir')
      const old = new Set((await release.pods()).map(({ uid }) => uid))
      await release.kubectl('rollout', 'restart', 'deployment/weir')
      let peak = 0
      const isHalfDone = async () => {
        const pods = await release.pods()
        peak = Math.max(peak, pods.length)
        return pods.filter(({ uid }) => old.has(uid)).length <= old.size / 2
      }
      await within(LONG.timeout, isHalfDone, 1_000)
      await context.annotate(`at most ${peak} pods in a deployment of ${old.size}`)
      expect(peak).toBeGreaterThan(old.size)
      expect(peak).toBeLessThanOrEqual(100)
    },
  )

  test(
    'with a tenth of a core, a sidecar that hangs is restarted, but not one that is busy or cut off',
    LONG,
    async (context) => {
      const release = await deploy(
        context,
        valuesWith({ ...weir.resources, limits: { cpu: '100m' } }),
      )
      const [hanging, busy, cutOff] = await settled(release, 3)
      const startOf = async (containers: string) => {
        const path = `{.status.${containers}[0].state.running.startedAt}`
        return Date.parse(
          await release.kubectl('get', 'pod', busy.name, `--output=jsonpath=${path}`),
        )
      }
      const startMs =
        (await startOf('containerStatuses')) - (await startOf('initContainerStatuses'))
      await context.annotate(`the application started ${startMs / 1000} s after its sidecar`)

      const iptables = ['nsenter', '--net', `--target=${pidOfNode(cutOff.name)}`, 'iptables']
      for (const side of ['--dport', '--sport']) {
        await run([...iptables, '--append', 'INPUT', '-p', 'tcp', side, '4001', '-j', 'DROP'])
      }
      const restarts = async () =>
        (await release.pods('app=shop')).map((pod) => pod.sidecarRestarts)
      const replies = await underLoad(cluster.machines[0], batchOf(busy.url, 0), async () => {
        await expect
          .poll(() => release.check(cutOff.url), SLOWLY)
          .toMatchObject({ consistency: 'partitioned' })
        process.kill(pidOfNode(hanging.name), 'SIGSTOP')
        await expect.poll(async () => (await restarts())[0], SLOWLY).toBe(1)
      })
      const failed = replies.filter(({ status }) => status !== 200).length
      await context.annotate(`the busy sidecar failed ${failed} of ${replies.length} batches`)
      await run([...iptables, '--flush'])
      await expect.poll(() => release.check(hanging.url), SLOWLY).toHaveProperty('allowed')
      expect(await restarts()).toEqual([1, 0, 0])
    },
  )
}
