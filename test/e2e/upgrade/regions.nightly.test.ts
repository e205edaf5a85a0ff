import { setTimeout as after } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import type { Answer } from '../../../src/core/limiter/check.ts'
import { within } from '../../support/processes/real-node.ts'
import { DEADLINE_MS, MixedCluster } from './mixed-cluster.ts'
import { releaseMissing } from './released-build.ts'

const PER_SECOND = 10
const PER_DAY = 20
const BUSY_KEYS = 4
/** Each key of the daily limit gets checks for twice this time, so some are unused at each change. */
const NEW_KEY_MS = 1_000
const PACE_MS = 20
const ATTEMPT_MS = 2_000

const RULES = `version: 1
rules:
  - { name: second, limits: [{ rate: ${PER_SECOND}/s }], regions: lease }
  - { name: day, limits: [{ rate: ${PER_DAY}/d }], regions: lease }
`
const flagsOf = (name: string) =>
  name === 'n1' ? ['--region', 'eu', '--capacity', '2'] : ['--region', 'us']

interface Checked {
  readonly rule: string
  readonly key: string
  /** Undefined if no node has answered. */
  readonly answer: Answer | undefined
}

/** One client for each node and rule. A client without an answer asks the next node. */
class Clients {
  readonly log: Checked[] = []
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
      const answer = await this.#ask(home, JSON.stringify({ rule, key }))
      this.log.push({ rule, key, answer })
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

/** Each mixture of releases runs until a region has admitted a check by its allotment. */
async function upgradeAndRollBack(cluster: MixedCluster, { log }: Clients): Promise<void> {
  for (const version of ['new', 'old'] as const) {
    for (const name of cluster.names) {
      await cluster.replace(name, version)
      await cluster.agreeOnRing()
      const from = log.length
      await within(DEADLINE_MS, async () => {
        return log.slice(from).some((one) => isByRegion(one) && one.answer?.allowed)
      })
    }
  }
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

test('regions divide keys during an upgrade and a rollback, within the limits', async ({
  skip,
}) => {
  const missing = releaseMissing()
  skip(missing !== undefined, missing)
  const cluster = await MixedCluster.start(['old', 'old', 'old'], RULES, true, 0, flagsOf)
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
    second: Number((mostAdmitted(log, 'second') / (PER_SECOND * (1 + seconds))).toFixed(3)),
    day: mostAdmitted(log, 'day') / PER_DAY,
    dayExact: mostAdmitted(exact, 'day') / PER_DAY,
  }
  console.log(`upgrade and rollback with regions: ${JSON.stringify(figures)}`)
  expect(figures.lost).toBe(0)
  expect(figures.second).toBeLessThanOrEqual(1.05)
  expect(figures.dayExact).toBeLessThanOrEqual(1)
  expect(figures.day).toBeLessThan(2)
}, 600_000)
