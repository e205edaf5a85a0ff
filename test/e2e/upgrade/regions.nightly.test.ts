import { setTimeout as after } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { run } from '../../../src/cli/program.ts'
import type { Answer } from '../../../src/core/limiter/check.ts'
import type { DoctorResult } from '../../../src/runtime/status/doctor-result.ts'
import { RecordedTerminal } from '../../cli/recorded-terminal.ts'
import { clusterOf } from '../../support/real-cluster.ts'
import { within } from '../../support/real-node.ts'
import { MixedCluster } from './mixed-cluster.ts'
import { releaseMissing } from './released-build.ts'

const PER_SECOND = 10
const PER_DAY = 20
const BUSY_KEYS = 4
/** Each key of the daily limit gets checks for twice this time, so some are unused at each change. */
const NEW_KEY_MS = 1_000
const PACE_MS = 20
const ATTEMPT_MS = 2_000
/** How long each mixture of releases is observed. */
const STEADY_MS = 1_500
/** Longer than owners wait with parts after a change of the ring. */
const ALLOTMENTS_WAIT_MS = 8_000
const DEADLINE_MS = 20_000

const rulesText = (more: string) => `version: 1
rules:
  - { name: second, limits: [{ rate: ${PER_SECOND}/s }]${more} }
  - { name: day, limits: [{ rate: ${PER_DAY}/d }]${more} }
`
const OF_NEW = {
  rules: rulesText(', regions: lease'),
  flagsOf: (name: string) =>
    name === 'n1' ? ['--region', 'eu', '--capacity', '2'] : ['--region', 'us'],
}

interface Checked {
  readonly rule: string
  readonly key: string
  /** Whether a node of release 0.2.0 was a member from the question to the answer. */
  readonly isBesideOld: boolean
  /** Undefined if no node has answered. */
  readonly answer: Answer | undefined
}

/** One client for each node and rule. A client without an answer asks the next node. */
class Clients {
  readonly log: Checked[] = []
  hasOldMember = true
  readonly #doors: readonly string[]
  readonly #startMs = performance.now()
  readonly #running: Promise<unknown>
  #isStopped = false

  constructor(doors: readonly string[]) {
    this.#doors = doors
    const clients = doors.flatMap((_, home) => [this.#run(home, 'second'), this.#run(home, 'day')])
    this.#running = Promise.all(clients)
  }

  /** Returns for how many seconds they have run. */
  async stop(): Promise<number> {
    this.#isStopped = true
    await this.#running
    return (performance.now() - this.#startMs) / 1_000
  }

  async #run(home: number, rule: string): Promise<void> {
    for (let turn = 0; !this.#isStopped; turn++) {
      const newest = Math.floor((performance.now() - this.#startMs) / NEW_KEY_MS)
      const key = `key-${rule === 'day' ? newest + (turn % 2) : turn % BUSY_KEYS}`
      const hadOldMember = this.hasOldMember
      const answer = await this.#ask(home, JSON.stringify({ rule, key }))
      this.log.push({ rule, key, answer, isBesideOld: hadOldMember && this.hasOldMember })
      await after(PACE_MS)
    }
  }

  async #ask(home: number, body: string): Promise<Answer | undefined> {
    const headers = { 'content-type': 'application/json' }
    for (const door of [...this.#doors.slice(home), ...this.#doors.slice(0, home)]) {
      const request = { method: 'POST', headers, body, signal: AbortSignal.timeout(ATTEMPT_MS) }
      const answer = await fetch(`${door}/v1/check`, request)
        .then((response) => (response.ok ? (response.json() as Promise<Answer>) : undefined))
        .catch(() => undefined)
      if (answer !== undefined) return answer
    }
    return undefined
  }
}

async function agreeOnRing({ running }: MixedCluster): Promise<boolean> {
  const seen = await Promise.all(running.map(({ node }) => clusterOf(node)))
  return seen.every(({ view, members }) => {
    const active = members.filter(({ state }) => state === 'active')
    return view === seen[0]?.view && active.length === running.length
  })
}

/** What `weir doctor` says at n1, by check. */
async function doctor({ running }: MixedCluster): Promise<Record<string, DoctorResult>> {
  const terminal = new RecordedTerminal()
  await run(['doctor', '--admin', running[0]?.node.admin as string, '--output', 'json'], terminal)
  const results = JSON.parse(terminal.printed.join('')) as DoctorResult[]
  return Object.fromEntries(results.map((result) => [result.check, result]))
}

/** `older`: the names of the nodes of release 0.2.0. */
async function expectOneOwner(cluster: MixedCluster, older: string, forMs: number): Promise<void> {
  await after(forMs)
  expect(await agreeOnRing(cluster)).toBe(true)
  const warning = { result: 'warn', detail: expect.stringContaining(`0.2.0 runs on ${older}`) }
  expect(await doctor(cluster)).toMatchObject({
    views: { result: 'pass' },
    regions: warning,
    capacity: warning,
  })
}

async function upgradeAndRollBack(cluster: MixedCluster, clients: Clients): Promise<void> {
  const replace = async (...replacement: Parameters<MixedCluster['replace']>) => {
    await cluster.replace(...replacement)
    await within(DEADLINE_MS, () => agreeOnRing(cluster))
  }
  await after(STEADY_MS)
  await replace('n1', 'new')
  await expectOneOwner(cluster, 'n2, n3', STEADY_MS)
  await replace('n2', 'new')
  await expectOneOwner(cluster, 'n3', ALLOTMENTS_WAIT_MS)
  clients.hasOldMember = false
  await replace('n3', 'new')
  await after(ALLOTMENTS_WAIT_MS)
  const from = clients.log.length
  await within(DEADLINE_MS, async () => {
    return clients.log.slice(from).some((one) => isByRegion(one) && one.answer?.allowed)
  })
  const pass = { result: 'pass' }
  expect(await doctor(cluster)).toMatchObject({ views: pass, regions: pass, capacity: pass })
  await replace('n3', 'old')
  clients.hasOldMember = true
  await expectOneOwner(cluster, 'n3', STEADY_MS)
  await replace('n2', 'old')
  await expectOneOwner(cluster, 'n2, n3', STEADY_MS)
  await replace('n1', 'old')
  await after(STEADY_MS)
}

function isByRegion({ answer }: Checked): boolean {
  return answer?.decidedBy === 'region'
}

/** The most tokens that one key of the rule has got. */
function mostAdmitted(log: readonly Checked[], name: string): number {
  const admitted = new Map<string, number>()
  for (const { rule, key, answer } of log) {
    if (rule === name && answer?.allowed) admitted.set(key, (admitted.get(key) ?? 0) + 1)
  }
  return Math.max(...admitted.values())
}

test('regions divide keys only while no node of release 0.2.0 is a member', async ({ skip }) => {
  const missing = releaseMissing('0.2.0')
  skip(missing !== undefined, missing)
  const cluster = await MixedCluster.start(['old', 'old', 'old'], rulesText(''), true, 0, OF_NEW)
  onTestFinished(() => cluster.end())
  const clients = new Clients(cluster.doors)
  onTestFinished(async () => void (await clients.stop()))
  await upgradeAndRollBack(cluster, clients)
  const seconds = await clients.stop()

  const { log } = clients
  const exact = log.filter(({ answer }) => answer?.consistency === 'exact')
  const figures = {
    checks: log.length,
    lost: log.filter(({ answer }) => answer === undefined).length,
    inexact: log.length - exact.length,
    byRegion: log.filter(isByRegion).length,
    byRegionBesideOld: log.filter((one) => one.isBesideOld && isByRegion(one)).length,
    second: Number((mostAdmitted(log, 'second') / (PER_SECOND * (1 + seconds))).toFixed(3)),
    day: mostAdmitted(log, 'day') / PER_DAY,
    dayExact: mostAdmitted(exact, 'day') / PER_DAY,
  }
  console.log(`upgrade to regions and rollback: ${JSON.stringify(figures)}`)
  expect(figures).toMatchObject({ lost: 0, byRegionBesideOld: 0 })
  expect(figures.second).toBeLessThanOrEqual(1.05)
  expect(figures.dayExact).toBeLessThanOrEqual(1)
  expect(figures.day).toBeLessThan(2)
}, 600_000)
