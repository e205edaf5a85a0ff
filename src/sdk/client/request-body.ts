import type { Id } from '../../base/descriptor-values.ts'
import type { Check, Step, StepsCheck } from './client.ts'
import { descriptorTexts, fittingKey, type Sha256 } from './keys.ts'

/** The body of a request about one key, or about the keys of several steps. */
export type CheckBody = (Check | StepsCheck) & { readonly forMs?: number | undefined }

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

function toStepBody({ rule, cost, descriptors, limits }: Step<Id>, key: string): Step {
  return { rule, key, cost, descriptors: descriptorTexts(descriptors), limits }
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
