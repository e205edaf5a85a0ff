import { randomBytes } from 'node:crypto'
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, expect, type TestContext, test } from 'vitest'
import { currentRelease } from '../../../src/base/release.ts'
import { packedWeir, runIn } from '../../applications/install.ts'
import { example } from '../../support/manual/page-examples.ts'
import { QUOTA, withSmallQuota } from '../embedded/customers.ts'
import { hasFailed } from './api.ts'
import { type Reply, send, underLoad } from './client.ts'
import { Cluster } from './cluster.ts'
import { buildPauseImage, buildProjectImage } from './images.ts'
import { installPrograms } from './programs.ts'
import { type Pod, Release, SLOWLY } from './release.ts'

// The application of the manual with a node inside, installed from the tarball, on a real Kubernetes.
// Only the number of its monthly quota is smaller. So the quota is the limit that `RateLimit` describes.

const PAGE = 'docs/start/inside-node.md'
const LONG = { timeout: 600_000 }
const PODS = 12
/** The `maxSurge` of the manifest, rounded up. */
const NEW_PODS = 2
const INTERVAL_MS = 25
const LASTING_KEYS = 200

let missing: string | undefined
let cluster: Cluster
beforeAll(async () => {
  missing = await installPrograms()
  if (missing !== undefined) return
  cluster = new Cluster()
  const project = join(cluster.folder, 'project')
  mkdirSync(project)
  writeFileSync(join(project, 'package.json'), '{}')
  writeFileSync(join(project, 'app.mjs'), withSmallQuota(example(PAGE, 'js', '// app.mjs')))
  copyFileSync(await packedWeir(), join(project, `weir-${currentRelease()}.tgz`))
  await runIn(project, ['sh', '-c', example(PAGE, 'sh', 'npm install')])
  writeFileSync(join(cluster.folder, 'api.yaml'), example(PAGE, 'yaml', '# api.yaml'))
  await cluster.start()
  await cluster.importImage(await buildPauseImage(cluster.folder))
  await cluster.importImage(await buildProjectImage(cluster.folder, project))
}, 1_200_000)
afterAll(() => cluster?.stop(), 180_000)
beforeEach(({ skip }) => {
  if (missing !== undefined) skip(`no Kubernetes: ${missing}`)
})

type Answer = Reply & { readonly key: string }

/** Customers that ask through the Service, and keep all answers. */
class Customers {
  readonly answers: Answer[] = []
  readonly #url: string

  constructor(url: string) {
    this.#url = url
  }

  get failures(): Answer[] {
    return this.answers.filter(hasFailed)
  }

  /** The number of answers with 200 of each key. */
  admitted(): Map<string, number> {
    const counts = new Map<string, number>()
    for (const { key, status } of this.answers) {
      counts.set(key, (counts.get(key) ?? 0) + Number(status === 200))
    }
    return counts
  }

  async send(keys: readonly string[]): Promise<Answer[]> {
    return this.#record(keys, await send(cluster.machines[0], this.#requestsOf(keys)))
  }

  /** Two keys at a time run into their quota, and then make way for the next two. The others stay below it. */
  async sendDuring(action: () => Promise<unknown>): Promise<Answer[]> {
    const keys = Array.from({ length: LONG.timeout / INTERVAL_MS }, (_, turn) =>
      turn % 3 === 0
        ? `lasting-${(turn / 3) % LASTING_KEYS}`
        : `greedy-${Math.floor(turn / (4 * QUOTA))}-${turn % 3}`,
    )
    const requests = this.#requestsOf(keys)
    return this.#record(keys, await underLoad(cluster.machines[0], requests, action, INTERVAL_MS))
  }

  /** Asks once more for each key. Returns those whose usage in the cluster is not their number of 200s. */
  async findInexactKeys(): Promise<object[]> {
    const last = await this.send([...this.admitted().keys()])
    const admitted = this.admitted()
    return last
      .map(({ key, rateLimit = '' }) => {
        const used = QUOTA - Number(/^"api\/2";r=(\d+)/.exec(rateLimit)?.[1])
        return { key, used, admitted: admitted.get(key) }
      })
      .filter((counts) => counts.used !== counts.admitted)
  }

  #requestsOf(keys: readonly string[]) {
    return keys.map((key) => ({ url: this.#url, headers: { 'x-api-key': key } }))
  }

  #record(keys: readonly string[], replies: readonly Reply[]): Answer[] {
    const answers = replies.map((reply, turn) => ({
      ...reply,
      key: keys[turn % keys.length] ?? '',
    }))
    this.answers.push(...answers)
    return answers
  }
}

/** Follows the manual, and adds a Service for the customers. Some keys are used only now, and must keep their counts. */
async function deploy(context: TestContext): Promise<[Release, Customers, Pod[]]> {
  const release = await Release.empty(cluster, context)
  await release.shell(`unset -f openssl\n${example(PAGE, 'sh', 'kubectl apply')}`)
  await release.kubectl('expose', 'deployment/api', '--port=80', '--target-port=3000')
  await release.rolledOut('deployment/api')
  const ip = await release.kubectl('get', 'service/api', '--output=jsonpath={.spec.clusterIP}')
  const url = `http://${ip}`
  const probe = { url, headers: { 'x-api-key': 'probe' } }
  // kube-proxy learns of a ready pod a moment later.
  await expect
    .poll(() => send(cluster.machines[0], [probe]), SLOWLY)
    .toMatchObject([{ status: 200 }])
  const customers = new Customers(url)
  await customers.send(Array.from({ length: 300 }, (_, turn) => `idle-${turn % 100}`))
  const pods = await release.pods('app=api')
  expect(pods).toHaveLength(PODS)
  return [release, customers, pods]
}

async function expectExact(customers: Customers, { annotate }: TestContext): Promise<void> {
  const inexact = await customers.findInexactKeys()
  const { answers, failures } = customers
  const admitted = customers.admitted()
  const refused = new Set(answers.filter(({ status }) => status === 429).map(({ key }) => key))
  const refusedEarly = [...refused].filter((key) => admitted.get(key) !== QUOTA)
  await annotate(`${failures.length} of ${answers.length} requests failed`)
  await annotate(`${admitted.size - inexact.length} of ${admitted.size} keys have an exact usage`)
  await annotate(
    `${refused.size - refusedEarly.length} of ${refused.size} refused keys got exactly ${QUOTA} requests`,
  )
  expect({ failures, inexact, refusedEarly }).toEqual({
    failures: [],
    inexact: [],
    refusedEarly: [],
  })
  expect(refused.size).toBeGreaterThan(1)
}

test('a deployment of 12 pods fails no request, and keeps quotas exact', LONG, async (context) => {
  const [release, customers, old] = await deploy(context)
  await customers.sendDuring(async () => {
    await release.kubectl('rollout', 'restart', 'deployment/api')
    await release.rolledOut('deployment/api')
    const names = old.map(({ name }) => `pod/${name}`)
    await release.kubectl('wait', '--for=delete', '--timeout=2m', ...names)
  })
  const pods = await release.pods('app=api')
  expect(pods.map(({ isReady }) => isReady)).toEqual(Array(PODS).fill(true))
  await expectExact(customers, context)
})

test('with a wrong Secret, a deployment waits, and the old pods serve', LONG, async (context) => {
  const [release, customers, old] = await deploy(context)
  const patch = JSON.stringify({ stringData: { secret: randomBytes(32).toString('hex') } })
  await release.kubectl('patch', 'secret/weir', `--patch=${patch}`)
  const newPods = async () =>
    (await release.pods('app=api')).filter(({ uid }) => old.every((one) => one.uid !== uid))
  const logOf = ({ name }: Pod) => release.kubectl('logs', name).catch(() => '')
  await customers.sendDuring(async () => {
    await release.kubectl('rollout', 'restart', 'deployment/api')
    await expect.poll(newPods, SLOWLY).toHaveLength(NEW_PODS)
    for (const pod of await newPods()) {
      await expect
        .poll(() => logOf(pod), SLOWLY)
        .toContain('the application waits, because running nodes refuse this one')
    }
    // That line comes at the end of the start wait, when a node that is not refused starts alone.
    const wait = ['rollout', 'status', 'deployment/api', '--timeout=10s']
    await expect(release.kubectl(...wait)).rejects.toThrow('timed out')
  })
  expect((await newPods()).map(({ isReady }) => isReady)).toEqual(Array(NEW_PODS).fill(false))
  expect(await release.pods('app=api')).toEqual(expect.arrayContaining(old))
  await expectExact(customers, context)
})
