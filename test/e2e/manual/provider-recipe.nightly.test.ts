import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { compileRecipes, RECIPE_RULES } from '../../support/manual/recipes.ts'
import { type ProviderResponse, ToyProvider } from '../../support/manual/toy-provider.ts'
import { inspectionOf } from '../../support/processes/real-cluster.ts'
import { endNode, type RealNode } from '../../support/processes/real-node.ts'
import { clusterOfTest } from '../../support/processes/test-clusters.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'

// Runs the recipe of docs/tasks/provider-limits.md unchanged, and checks the bounds of that page.

const MINUTE_MS = 60_000
const DURATION_MS = 2 * MINUTE_MS
/** The first minute of the provider is full by then, and the bound of 61 s ends before the run. */
const KILL_MS = 55_000
const WORKERS_PER_PROCESS = 10
const LIMITS = { requests: 500, tokens: 200_000 }
const BURSTS = { requests: 50, tokens: 30_000 }
const WORKERS = join(import.meta.dirname, '../../support/manual/provider-workers.mjs')

type Amounts = typeof LIMITS

interface Job {
  readonly worker: number
  readonly estimate: number
  readonly waitMs: number
}

/**
 * The strictest kind of provider: both limits hold in any 60 s. A call counts with its estimate from
 * its arrival, and with the tokens that it has used from its end.
 */
class Account {
  readonly calls: { readonly atMs: number; tokens: number }[] = []
  readonly refusals: { atMs: number; untilMs: number; worker: number; excess: Amounts }[] = []
  /** The most that any 60 s have contained. */
  readonly peak = { requests: 0, tokens: 0 }

  async respond(query: URLSearchParams): Promise<ProviderResponse> {
    const read = (name: string) => Number(query.get(name))
    const call = { atMs: performance.now(), tokens: read('estimate') }
    const counted = [...this.calls.filter(({ atMs }) => atMs > call.atMs - MINUTE_MS), call]
    const { requests, tokens } = amountsOf(counted)
    const excess = { requests: requests - LIMITS.requests, tokens: tokens - LIMITS.tokens }
    if (excess.requests > 0 || excess.tokens > 0) {
      const last = counted.find((_, at) => {
        const left = amountsOf(counted.slice(at + 1))
        return left.requests <= LIMITS.requests && left.tokens <= LIMITS.tokens
      })
      const seconds = Math.ceil(((last ?? call).atMs + MINUTE_MS - call.atMs) / 1_000)
      const untilMs = call.atMs + seconds * 1_000
      this.refusals.push({ atMs: call.atMs, untilMs, worker: read('worker'), excess })
      return { status: 429, retryAfter: `${seconds}` }
    }
    this.calls.push(call)
    this.peak.requests = Math.max(this.peak.requests, requests)
    this.peak.tokens = Math.max(this.peak.tokens, tokens)
    await delay(read('durationMs'))
    call.tokens = read('tokens')
    return { status: 200, tokens: call.tokens }
  }
}

function amountsOf(calls: readonly { readonly tokens: number }[]): Amounts {
  return { requests: calls.length, tokens: calls.reduce((sum, { tokens }) => sum + tokens, 0) }
}

/** Runs one process of workers to its end. */
async function runWorkers(
  nodes: readonly RealNode[],
  words: readonly string[],
  durationMs = DURATION_MS,
): Promise<Job[]> {
  const env = { ...process.env, WEIR_URL: nodes.map(({ url }) => url).join(',') }
  const all = [WORKERS, ...words, `${WORKERS_PER_PROCESS}`, `${durationMs}`]
  const running = promisify(execFile)(process.execPath, all, { env })
  onTestFinished(() => void running.child.kill('SIGKILL'))
  const { stdout, stderr } = await running
  expect(stderr).toBe('')
  return stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
}

test('30 workers use the limit of a provider in turn, while a node is killed', async () => {
  const { folder } = folderOfTest()
  compileRecipes(folder, ['Provider'])
  const cluster = await clusterOfTest(3, RECIPE_RULES.Provider)
  const account = new Account()
  const provider = await ToyProvider.start((query) => account.respond(query))
  onTestFinished(() => provider.close())
  // The worst node to lose is the owner of the tighter limit.
  const { owners } = await inspectionOf(cluster.named('n1'), 'provider-tokens', 'our-account')
  const victim = cluster.named(owners[0] as string)

  // Two processes know only their own node, so that the order between nodes matters.
  const running = cluster.nodes.map((own, at) => {
    const others = own === victim ? cluster.nodes.filter((node) => node !== own) : []
    return runWorkers([own, ...others], [join(folder, 'Provider.js'), provider.url, `${at}`])
  })
  await expect.poll(() => account.calls.length).toBeGreaterThan(0)
  const startMs = account.calls[0]?.atMs as number
  const killing = delay(KILL_MS).then(async () => {
    const atMs = performance.now()
    await endNode(victim, 'SIGKILL')
    return atMs
  })
  const [killedMs, ...jobsByProcess] = await Promise.all([killing, ...running])

  const jobs = jobsByProcess.flat()
  const { refusals, peak } = account
  const used = amountsOf(account.calls.filter(({ atMs }) => atMs < startMs + DURATION_MS))
  const share = (name: keyof Amounts) => used[name] / ((LIMITS[name] * DURATION_MS) / MINUTE_MS)
  const large = jobs.filter(({ estimate }) => estimate >= 10_000)
  const longestWaitMs = (some: readonly Job[]) => Math.max(...some.map(({ waitMs }) => waitMs))
  const jobCounts = Array.from({ length: 3 * WORKERS_PER_PROCESS }, (_, at) => {
    return jobs.filter(({ worker }) => worker === at).length
  })
  const timeline = Array.from({ length: DURATION_MS / 10_000 }, (_, at) => {
    const calls = account.calls.filter(({ atMs }) => Math.floor((atMs - startMs) / 10_000) === at)
    return Math.round(amountsOf(calls).tokens / 1_000)
  })
  const percent = (name: keyof Amounts) => `${(100 * share(name)).toFixed(1)} %`
  const seconds = (ms: number) => `${(ms / 1_000).toFixed(1)} s`
  console.log(
    [
      `${victim.name} killed after ${seconds(killedMs - startMs)}`,
      `429: ${refusals.length} [${refusals.map(({ atMs }) => seconds(atMs - startMs))}]`,
      `used: ${percent('tokens')} of the tokens, ${percent('requests')} of the requests`,
      `thousands of tokens in each 10 s: ${timeline.join(' ')}`,
      `fullest minute: ${peak.tokens} tokens, ${peak.requests} requests`,
      `jobs: ${jobs.length}, ${Math.min(...jobCounts)} to ${Math.max(...jobCounts)} for each worker`,
      `longest wait: ${seconds(longestWaitMs(jobs))}`,
      `longest wait of the ${large.length} large jobs: ${seconds(longestWaitMs(large))}`,
    ].join('\n'),
  )

  for (const [at, { atMs, worker, excess }] of refusals.entries()) {
    expect(atMs).toBeGreaterThan(killedMs)
    expect(atMs).toBeLessThan(killedMs + 61_000)
    expect(excess.tokens).toBeLessThanOrEqual(BURSTS.tokens)
    expect(excess.requests).toBeLessThanOrEqual(BURSTS.requests)
    const before = refusals.slice(0, at).findLast((refusal) => refusal.worker === worker)
    expect(atMs).toBeGreaterThanOrEqual(before?.untilMs ?? 0)
  }
  expect(share('tokens')).toBeGreaterThanOrEqual(0.9)
  expect(large.length).toBeGreaterThanOrEqual(5)
  expect(longestWaitMs(jobs)).toBeLessThan(MINUTE_MS)
  expect(Math.min(...jobCounts)).toBeGreaterThanOrEqual(Math.max(...jobCounts) / 2)
}, 600_000)

test('all workers pause for Retry-After, also if the owner of the pause is killed', async () => {
  const { folder } = folderOfTest()
  compileRecipes(folder, ['Provider'])
  const cluster = await clusterOfTest(3, RECIPE_RULES.Provider)
  const { owners } = await inspectionOf(cluster.named('n1'), 'provider-pause', 'our-account')
  const victim = cluster.named(owners[0] as string)
  const refused: string[] = []
  let endMs = Number.POSITIVE_INFINITY
  let resumedMs: number | undefined
  // Refuses all calls for 10 s, from the first one on.
  const provider = await ToyProvider.start(async (query) => {
    endMs = Math.min(endMs, performance.now() + 10_000)
    const leftMs = endMs - performance.now()
    if (leftMs > 0) {
      refused.push(query.get('worker') as string)
      return { status: 429, retryAfter: `${Math.ceil(leftMs / 1_000)}` }
    }
    resumedMs ??= performance.now()
    return { status: 200, tokens: Number(query.get('tokens')) }
  })
  onTestFinished(() => provider.close())

  const running = cluster.nodes.map((own, at) => {
    const nodes = own === victim ? cluster.nodes : [own]
    return runWorkers(nodes, [join(folder, 'Provider.js'), provider.url, `${at}`], 5_000)
  })
  await expect.poll(() => refused.length).toBeGreaterThan(0)
  await delay(4_000)
  await endNode(victim, 'SIGKILL')
  const jobs = (await Promise.all(running)).flat()

  const lateMs = Math.round((resumedMs as number) - endMs)
  console.log(`429: ${refused.length}; the pause ended ${lateMs} ms after Retry-After`)
  expect(jobs).toHaveLength(3 * WORKERS_PER_PROCESS)
  expect(new Set(refused).size).toBe(refused.length)
  // The provider rounds up to a second, the recipe adds one, and a new owner may be a slot stricter.
  expect(lateMs).toBeLessThan(3_500)
})
