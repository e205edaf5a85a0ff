import type { RuleAnswer } from '../../../src/rules/evaluation/rule-answer.ts'
import type { Result } from '../../model/play.ts'
import { describe } from '../../pairs/ledger/sequence.ts'
import { MemoryCluster } from '../../support/in-process/memory-cluster.ts'
import { Operator } from './operator.ts'
import { type Action, type Question, scriptOf } from './oracle.ts'
import type { Sequence } from './sequence.ts'
import { firstSettings } from './settings.ts'

/** "From the `cache`, it is that of the refusal, up to half a second ago." */
const CACHE_MS = 510
/** All sequences run on 15 January 2027. */
const BILLING_DAY = '2026-05-20T09:30:00Z'
const RENEWALS = { calendar: '2027-02-01T00:00:00.000Z', billingDay: '2027-01-20T09:30:00.000Z' }

/** Plays a sequence until an answer differs from the sum. */
export async function play(sequence: Sequence, seed: number): Promise<Result> {
  const script = scriptOf(sequence)
  const operator = new Operator(sequence, script.flat())
  const rules = operator.rulesOf(firstSettings(sequence))
  const cluster = await MemoryCluster.startWithDisks(sequence.nodes, rules, seed)
  const startMs = Date.now()
  const lines: string[] = []
  const wrong: string[] = []
  const asked: Question[] = []
  let played = 0
  try {
    for (const actions of script) {
      played += 1
      for (const action of actions) {
        lines.push(`${String(Date.now() - startMs).padStart(6)} ms  ${describeAction(action)}`)
        if (action.action === 'deliver') await operator.deliver(cluster, action)
        else if (action.action === 'expire') await operator.expire(cluster, action.expiry)
        else {
          asked.push(action)
          await ask(cluster, action, sequence)
        }
      }
    }
  } catch (error) {
    wrong.push((error as Error).message)
  } finally {
    cluster.stop()
  }
  const judged = asked.filter(showsSum).length
  return { lines, played, features: asked.map(() => []), judged, wrong, isDegraded: false }
}

/** @throws Error if the answer is wrong. */
async function ask(cluster: MemoryCluster, question: Question, sequence: Sequence): Promise<void> {
  const { action, key, tier, cost, node, allowed, limit, remaining } = question
  const { checks } = cluster.node(node)
  const descriptor = (name: string) => (name === 'since' ? BILLING_DAY : tier)
  const check = { rule: 'main', key, cost, descriptor, usage: asksUsage(question) }
  const answer = await cluster.until(
    action === 'check' ? checks.check(check) : checks.adjust(action, check),
  )
  if (answer.type === 'rejected') throw new Error(answer.detail)
  const actual = describeAnswer(answer.allowed, answer.remaining, answer.limit)
  const expected = remaining.map((left) => describeAnswer(allowed, left, limit))
  if (!expected.includes(actual)) {
    throw new Error(
      `${actual} (${answer.reason} by ${answer.decidedBy}), expected ${expected.join(' or ')}`,
    )
  }
  if (check.usage) expectUsage(answer, question, sequence)
  if (!allowed) await cluster.pause(CACHE_MS)
}

/** No cached refusal answers a check that asks for its usage, so most checks do not ask. */
function asksUsage({ action, cost, node }: Question): boolean {
  return action === 'check' && (cost + node) % 3 === 0
}

/** @throws Error unless `used` is the sum. A bucket forgets what a lowered limit has no room for. */
function expectUsage(
  { usage }: RuleAnswer,
  { sum, leastLimit }: Question,
  { algorithm, mayExceed, hasBillingDay }: Sequence,
): void {
  const { used, limit = 0, renews } = usage?.[0] ?? {}
  const isCapped = mayExceed && algorithm === 'token-bucket'
  const least = isCapped ? Math.min(sum, limit, leastLimit) : sum
  if (used === undefined || used < least || used > sum)
    throw new Error(`used: ${used} of ${limit}, expected ${sum}`)
  const renewal = hasBillingDay ? RENEWALS.billingDay : RENEWALS.calendar
  if (algorithm === 'calendar-window' && renews !== renewal)
    throw new Error(`renews: ${renews}, expected ${renewal}`)
}

/** Whether only one answer is right. */
function showsSum({ limit, remaining, sum }: Question): boolean {
  return remaining.every((left) => left === Math.max(0, limit - sum))
}

function describeAnswer(allowed: boolean, remaining: number, limit: number): string {
  return `${allowed ? 'allowed' : 'refused'}, ${remaining} of ${limit} left`
}

function describeAction(action: Action): string {
  if (action.action === 'expire') return 'limits expire'
  if (action.action === 'deliver') {
    const { arrival, node, edit } = action
    const where = arrival === 'at-once' || arrival === 'disk' ? 'all nodes' : `node ${node}`
    const file = action.settings.isMissing ? 'a file without the rule' : 'the same file'
    return `${where}: ${edit ? describe(edit) : file} arrives: ${arrival}`
  }
  const { key, tier, cost, node, sum } = action
  return `node ${node}: ${action.action} ${cost} for ${key} in ${tier}, sum ${sum}`
}
