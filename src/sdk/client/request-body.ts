import type { Id } from '../../base/descriptor-values.ts'
import type {
  Check,
  KeysCheck,
  Step,
  StepsCheck,
  StepsSettlement,
  UsageQuestion,
} from './client.ts'
import { descriptorTexts, fittingKey, keyText, type Sha256 } from './keys.ts'
import { WeirRequestError } from './request-error.ts'

/** The body of a request about one key, or about the keys of several steps. */
export type CheckBody = (Check | StepsCheck) & { readonly forMs?: number | undefined }

export type AdjustmentBody = (Check | StepsCheck) & { readonly ageMs?: number | undefined }

export type KeysBody = Omit<Step, 'key'> & { readonly keys: readonly string[] }

export interface UsageBody extends Omit<UsageQuestion, 'keys'> {
  readonly keys: readonly Omit<Step, 'rule'>[]
}

export interface SettlementBody {
  readonly reservation: string
  readonly cost: number | undefined
  readonly costs: StepsSettlement['costs'] | undefined
}

/**
 * Other fields of a check are ignored, because a program may use the object for something else, too.
 *
 * @throws WeirRequestError for a field that asks for another answer than the check would get.
 */
export function assertObeyed(check: object): void {
  const { descriptor, wait, priority } = check as Readonly<Record<string, unknown>>
  if (descriptor !== undefined) {
    throw ignored('descriptor', 'use "descriptors", an object such as { plan: "pro" }')
  }
  if (wait === true) throw ignored('wait', 'call `slot` or `reserve` with "maxWaitMs"')
  if (priority === 'low') throw ignored('priority', 'pass it in the second argument of the call')
}

function ignored(field: string, fix: string): WeirRequestError {
  return new WeirRequestError('invalid_request', `a check has no field "${field}": ${fix}`, 400)
}

export function isJoint<Key extends Id>(
  check: Check<Key> | StepsCheck<Key>,
): check is StepsCheck<Key> {
  return (check as Partial<StepsCheck<Key>>).all !== undefined
}

/**
 * Copies only the known fields, and hashes keys that do not fit. Undefined fields are not sent. A
 * check with both `rule` and `all` keeps both, so that the node reports the mistake.
 */
export function toRequestBody(
  check: Check<Id> | StepsCheck<Id>,
  sha256: Sha256,
): Check | StepsCheck {
  assertObeyed(check)
  const { rule, cost, limits, compare, maxWaitMs } = check as Check
  const descriptors = descriptorTexts((check as Check).descriptors)
  const usage = check.usage || undefined
  const key = fittingKey((check as Check).key, sha256)
  if (!isJoint(check)) return { rule, key, cost, descriptors, limits, compare, maxWaitMs, usage }
  const all = Array.isArray(check.all)
    ? check.all.map((step) => toStepBody(step, fittingKey(step.key, sha256)))
    : (check.all as readonly Step[])
  return { all, rule, key, cost, descriptors, limits, compare, maxWaitMs, usage }
}

function toStepBody(step: Step<Id>, key: string): Step {
  assertObeyed(step)
  const { rule, cost, descriptors, limits } = step
  return { rule, key, cost, descriptors: descriptorTexts(descriptors), limits }
}

export function toKeysBody(check: KeysCheck, sha256: Sha256): KeysBody {
  assertObeyed(check)
  const { rule, cost, limits } = check
  const fit = (key: Id) => fittingKey(key, sha256)
  const keys = Array.isArray(check.keys) ? check.keys.map(fit) : (check.keys as readonly string[])
  return { rule, keys, cost, descriptors: descriptorTexts(check.descriptors), limits }
}

/** @throws Error if `keys` is no list. */
export function toUsageBody(question: UsageQuestion, sha256: Sha256): UsageBody {
  assertObeyed(question)
  const { rule, limits } = question
  const includeBlocked = question.includeBlocked || undefined
  const descriptors = descriptorTexts(question.descriptors)
  if (!Array.isArray(question.keys)) throw new Error('usage: "keys" must be a list of keys')
  const keys = question.keys.map(toKeyQuestion).map((one) => {
    assertObeyed(one)
    const key = fittingKey(keyText(one.key), sha256)
    return { key, descriptors: descriptorTexts(one.descriptors), limits: one.limits }
  })
  return { rule, keys, descriptors, limits, includeBlocked }
}

/** The keys of a question as text, also those that are sent as their hash. */
export function keyTextsOf({ keys }: UsageQuestion): string[] {
  return keys.map((one) => keyText(toKeyQuestion(one).key))
}

function toKeyQuestion(one: UsageQuestion['keys'][number]): Omit<Step<Id>, 'rule'> {
  return typeof one === 'object' && one !== null && 'key' in one ? one : { key: one }
}

const NO_STEP: Step = { rule: '', key: '' }

/** The step that stands for a check: its owner is asked, and its rule is named in a fallback. */
export function firstStepOf(check: Check | StepsCheck | undefined): Step {
  return (check !== undefined && isJoint(check) ? check.all?.[0] : check) ?? NO_STEP
}

/** Asks for the state of the first key, and takes no tokens. */
export function probeBodyOf(check: Check | StepsCheck | undefined): Step {
  const step = firstStepOf(check)
  return { ...toStepBody(step, step.key), cost: 0 }
}
