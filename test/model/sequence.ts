import type { Random } from '../../cluster/random.ts'
import { burstOf, type Limit } from './limit.ts'
import { randomKeyLimits } from './random-limits.ts'
import { RULES, type RuleDefinition } from './rules.ts'

/** The cost of a check for one key. `key` is an index into the rules of the sequence. */
export interface Part {
  readonly key: number
  readonly cost: number
}

export interface Check {
  readonly action: 'check' | 'reserve'
  /** One rule by its name, several in `all`, or the facts of a request that these rules match. */
  readonly form: 'named' | 'all' | 'facts'
  readonly parts: readonly Part[]
  readonly maxWaitMs?: number
  /** Whether the node holds the check until it is allowed. */
  readonly isHeld?: boolean
  readonly node: number
}

export interface Descriptor {
  readonly keys: readonly number[]
  /** Its own `hits_addend`. */
  readonly hits?: number
  readonly isRefund?: boolean
}

export interface EnvoyCall {
  readonly action: 'envoy'
  readonly descriptors: readonly Descriptor[]
  /** For descriptors without hits of their own. 0 means 1. */
  readonly hits: number
  readonly node: number
}

export interface Settlement {
  readonly action: 'settle'
  /** One for all steps, or those of some keys, which are sent under the names of their rules. */
  readonly cost: number | readonly Part[]
  /** How many later reservations are skipped. */
  readonly skipped: number
  readonly node: number
}

/** One request, or a pause. `node` is the one that is asked. */
export type Step =
  | Check
  | EnvoyCall
  | Settlement
  | ({ readonly action: 'refund' | 'penalty'; readonly node: number } & Part)
  | { readonly action: 'reset'; readonly key: number; readonly node: number }
  /** Repeats the last refused check when its `retryAfterMs` is over. */
  | { readonly action: 'retry'; readonly node: number }
  | { readonly action: 'pause'; readonly ms: number }
  /** The caller of the oldest held check gives up. */
  | { readonly action: 'give up' }
  /** Sets the limits of the first key. Without limits, those that were set are removed. */
  | { readonly action: 'set'; readonly limits?: readonly Limit[]; readonly node: number }
  /** The limits of all further requests. Without limits, they contain none. */
  | { readonly action: 'send'; readonly limits?: readonly Limit[] }

export interface Sequence {
  /** The rule of each key. Two keys may have the same one. */
  readonly rules: readonly RuleDefinition[]
  readonly steps: readonly Step[]
}

export const PAUSE_MAX_MS = 1_500

/**
 * Tokens that penalties and settlements may take, in bursts: peers reject counts far above a limit,
 * so a node does not count larger debts.
 */
export const FORCED_BURSTS = 2

/** Requests for one key, whose limits change. */
export function oneKeySequence(random: Random, nodes: number): Sequence {
  const rule = RULES[random.nextInt(RULES.length)] as RuleDefinition
  const steps: Step[] = []
  let set: readonly Limit[] | undefined
  let sent: readonly Limit[] | undefined
  let forced = 0
  // A settlement counts under the limits that its reservation has sent.
  let reservedBurst = Number.POSITIVE_INFINITY
  const change = () => {
    const node = random.nextInt(nodes)
    if (rule.limits_from_request === true && random.nextInt(2) === 0) {
      sent = sent !== undefined && random.nextInt(4) === 0 ? undefined : randomKeyLimits(random)
      steps.push(sent === undefined ? { action: 'send' } : { action: 'send', limits: sent })
    } else {
      set = set !== undefined && random.nextInt(4) === 0 ? undefined : randomKeyLimits(random)
      steps.push(set === undefined ? { action: 'set', node } : { action: 'set', limits: set, node })
    }
  }
  if (random.nextInt(3) > 0) change()
  const count = 4 + random.nextInt(10)
  while (steps.length < count) {
    if (random.nextInt(6) === 0) change()
    const burst = burstToDraw(set ?? sent ?? rule.limits)
    const step = randomStep(random, burst, random.nextInt(nodes))
    const more = step.action === 'penalty' || step.action === 'settle' ? Number(step.cost) : 0
    const charged = step.action === 'settle' ? Math.min(burst, reservedBurst) : burst
    if (forced + more > charged * FORCED_BURSTS) continue
    forced += more
    if (step.action === 'reserve')
      reservedBurst = Math.min(reservedBurst, burstToDraw(sent ?? rule.limits))
    steps.push(step)
  }
  return { rules: [rule], steps }
}

function burstToDraw(limits: readonly Limit[]): number {
  return Math.max(1, Math.min(...limits.map(burstOf)))
}

function randomStep(random: Random, burst: number, node: number): Step {
  const chance = random.nextInt(100)
  const check = (action: Check['action']): Check => {
    return { action, form: 'named', parts: [{ key: 0, cost: random.nextInt(burst + 1) }], node }
  }
  if (chance < 45) return check('check')
  if (chance < 65) return { action: 'pause', ms: random.nextInt(PAUSE_MAX_MS) }
  if (chance < 73) return { action: 'retry', node }
  if (chance < 80) return check('reserve')
  if (chance < 87) return { action: 'settle', cost: random.nextInt(burst + 1), skipped: 0, node }
  if (chance < 93) return { action: 'refund', key: 0, cost: 1 + random.nextInt(burst + 1), node }
  if (chance < 97) return { action: 'penalty', key: 0, cost: 1 + random.nextInt(burst), node }
  return { action: 'reset', key: 0, node }
}
