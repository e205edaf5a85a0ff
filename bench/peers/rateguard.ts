import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { Agent, request } from 'node:http'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { startCluster } from '../harness/cluster.ts'
import { cpuSeconds, totalCpuSeconds } from '../harness/cpu-time.ts'
import { CACHE } from '../harness/go-program.ts'
import { megabytesOf } from '../harness/process-memory.ts'
import { freePorts } from '../harness/program.ts'
import type { TestBed } from '../harness/test-bed.ts'
import { RULE } from '../load/workload.ts'
import { median } from '../results/interleave.ts'
import { markdownTable } from '../results/markdown-table.ts'
import { numberText } from '../results/row.ts'
import { RECOMMENDED } from './application/findings.ts'
import type { Comparison } from './comparison.ts'
import { ideal } from './offer.ts'
import { withRetryOnTestBed } from './retry.ts'

const VERSION = '0.7.4'
const FOLDER = join(CACHE, `rateguard-${VERSION}`)
const PROGRAM = join(FOLDER, 'bin/rateguard-sidecar')
const HOST = '127.0.0.1'
const PODS = 6
const LIMIT = { perSecond: 100 / 60, burst: 20 }
/** The burst of rateguard is for each sidecar. So it runs with the whole burst, and with a part. */
const BURSTS = [LIMIT.burst, Math.ceil(LIMIT.burst / PODS)]
const SETTLE_MS = 25_000
const DURATION_MS = 90_000

/** Each customer sends `atOnce` checks after each gap. Only `flood` exceeds the limit. */
const CUSTOMERS = {
  steady: { count: 5, gapMs: 750, atOnce: 1, keepsPod: false },
  bursts: { count: 5, gapMs: 15_000, atOnce: 12, keepsPod: true },
  flood: { count: 3, gapMs: 200, atOnce: 1, keepsPod: false },
  rare: { count: 1_000, gapMs: 10_000, atOnce: 1, keepsPod: false },
}
type Kind = keyof typeof CUSTOMERS

interface Check {
  readonly atMs: number
  readonly kind: Kind
  readonly key: string
  readonly pod: number
}

interface Answer {
  readonly kind: Kind
  readonly allowed: boolean
  readonly ms: number
}

interface Fleet {
  readonly title: string
  readonly sidecars: readonly { readonly pid: number; readonly url: string }[]
  /** What the body of a check has beside the key. */
  readonly fields: object
}

/** Weir beside a limiter that divides the limit among its sidecars, and never asks another one. */
export const rateguard: Comparison = {
  name: 'rateguard',
  subject: 'rateguard',
  async measure() {
    if (cpuSeconds(process.pid) === undefined) return 'this system does not tell processor times'
    const installed = install()
    if (installed !== true) return installed
    const checks = drawChecks()
    const findings = await withRetryOnTestBed('rateguard', async (stand) => {
      const fleets = [await startWeir(stand)]
      for (const burst of BURSTS) fleets.push(await startRateguard(stand, burst))
      await delay(SETTLE_MS)
      // Each fleet begins a little later, so that their checks do not queue up behind each other.
      const measured = fleets.map((fleet, at) => delay(3 * at).then(() => measure(fleet, checks)))
      return Promise.all(measured)
    })
    const names = Object.keys(findings[0]?.figures ?? {})
    const rows = names.map((name) => [
      name,
      ...findings.map(({ figures }) => numberText(figures[name] as number)),
    ])
    return {
      findings,
      about: `rateguard ${VERSION}. All fleets get the same ${Math.round((1_000 * checks.length) / DURATION_MS)} checks/s at the same time, for ${DURATION_MS / 1_000} s on loopback.`,
      table: markdownTable(['', ...findings.map(({ title }) => title)], rows),
    }
  },
}

/** Returns true, or why it cannot be installed. */
function install(): true | string {
  if (existsSync(PROGRAM)) return true
  console.error('building rateguard with cargo ...')
  const words = ['install', 'rateguard-sidecar', '--version', VERSION, '--root', FOLDER]
  const { status, error, stderr } = spawnSync('cargo', words, { encoding: 'utf8' })
  if (status === 0) return true
  return `cargo could not install rateguard: ${error?.message ?? stderr.trim().split('\n').at(-1)}`
}

async function startWeir(stand: TestBed): Promise<Fleet> {
  const places = Array.from({ length: PODS }, () => 'both' as const)
  const sidecars = await startCluster(stand, places, { limit: { ...LIMIT, ...RECOMMENDED } })
  return { title: 'Weir', sidecars, fields: { rule: RULE } }
}

async function startRateguard(stand: TestBed, burst: number): Promise<Fleet> {
  const sidecars: Fleet['sidecars'][number][] = []
  const seeds: string[] = []
  while (sidecars.length < PODS) {
    const [port = 0, gossipPort] = await freePorts([HOST, HOST])
    const pid = await stand.listener('both', port, [
      ...[PROGRAM, '--limit', `100/min/${burst}`, '--listen', `${HOST}:${port}`],
      ...['--bind', `${HOST}:${gossipPort}`, ...seeds],
    ])
    sidecars.push({ pid, url: `http://${HOST}:${port}` })
    if (seeds.length === 0) seeds.push('--seeds', `${HOST}:${gossipPort}`)
  }
  return { title: `rateguard, burst ${burst}`, sidecars, fields: {} }
}

function drawChecks(): Check[] {
  const checks: Check[] = []
  for (const kind of Object.keys(CUSTOMERS) as Kind[]) {
    const { count, gapMs, atOnce, keepsPod } = CUSTOMERS[kind]
    for (let customer = 0; customer < count; customer++) {
      for (let atMs = Math.random() * gapMs; atMs < DURATION_MS; atMs += gapMs) {
        const pod = keepsPod ? customer % PODS : Math.floor(Math.random() * PODS)
        checks.push(...Array(atOnce).fill({ atMs, kind, key: `${kind}-${customer}`, pod }))
      }
    }
  }
  return checks.sort((one, other) => one.atMs - other.atMs)
}

async function measure(fleet: Fleet, checks: readonly Check[]) {
  const pids = fleet.sidecars.map(({ pid }) => pid)
  const agent = new Agent({ keepAlive: true })
  const [startMs, secondsBefore] = [performance.now(), totalCpuSeconds(pids)]
  const asked: Promise<Answer | undefined>[] = []
  for (const check of checks) {
    const earlyMs = startMs + check.atMs - performance.now()
    if (earlyMs > 1) await delay(earlyMs)
    asked.push(ask(fleet, agent, check).catch(() => undefined))
  }
  const answers = (await Promise.all(asked)).filter((answer) => answer !== undefined)
  agent.destroy()
  const count = (kind: Kind, allowed: boolean) =>
    answers.filter((answer) => answer.kind === kind && answer.allowed === allowed).length
  const refused = (kind: Kind) =>
    (100 * count(kind, false)) / (count(kind, false) + count(kind, true))
  const figures: Record<string, number> = {
    'processor time of a check, µs':
      (1e6 * (totalCpuSeconds(pids) - secondsBefore)) / checks.length,
    'p50, ms': median(answers.map(({ ms }) => ms)),
    'private memory of a sidecar, MB': median(pids.map((pid) => megabytesOf(pid, 'RssAnon'))),
    'refused of a customer at 80 % of the limit, %': refused('steady'),
    'refused of one who sends 12 at once to one pod, %': refused('bursts'),
    'what a flood gets ÷ limit':
      count('flood', true) / CUSTOMERS.flood.count / ideal(LIMIT, DURATION_MS),
    'failed checks': checks.length - answers.length,
  }
  return { title: fleet.title, figures }
}

function ask(
  { sidecars, fields }: Fleet,
  agent: Agent,
  { kind, key, pod }: Check,
): Promise<Answer> {
  const sentMs = performance.now()
  const options = { method: 'POST', agent, headers: { 'content-type': 'application/json' } }
  return new Promise((resolve, reject) => {
    request(`${sidecars[pod]?.url}/v1/check`, options, (response) => {
      json(response).then((body) => {
        const { allowed } = body as { allowed?: boolean }
        if (allowed === undefined) reject(new Error(`status ${response.statusCode}`))
        else resolve({ kind, allowed, ms: performance.now() - sentMs })
      }, reject)
    })
      .on('error', reject)
      .end(JSON.stringify({ ...fields, key }))
  })
}
