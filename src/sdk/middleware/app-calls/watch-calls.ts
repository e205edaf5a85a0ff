import type { Check, KeysCheck, Step } from '../../client/client.ts'

/** What the app does with the client or node that the middleware uses. */
export interface CallListener {
  /** Returns the refund or penalty to send in its place. */
  onAdjust(action: 'refund' | 'penalty', step: Step): Step
  /** The step has taken tokens. `isPermit` is false if the answer does not say it. */
  onTaken(step: Step, isPermit: boolean): void
}

interface Answer {
  readonly allowed?: boolean | readonly boolean[]
  readonly permit?: boolean | readonly boolean[]
  readonly failure?: unknown
  readonly steps?: readonly Answer[]
  readonly each?: readonly Answer[]
  /** In a reservation of a node in this process. */
  readonly answer?: Answer
}

type Call = (...args: unknown[]) => unknown

const TAKING_METHODS = ['check', 'slot', 'reserve', 'checkAll', 'checkKeys']

let isHidden = false

/** Listeners do not see the calls that `run` makes before it returns. */
export function hidden<Result>(run: () => Result): Result {
  const before = isHidden
  isHidden = true
  try {
    return run()
  } finally {
    isHidden = before
  }
}

/**
 * Replaces methods of the client or node, because the app has the same object, and it may be the app's own
 * implementation. A frozen object is not watched.
 */
export function watchCalls(limiter: object, listener: CallListener): void {
  for (const name of TAKING_METHODS) {
    intercept(limiter, name, (call, args) => {
      const result = call(...args)
      const note = (answer: unknown) => noteTaken(args[0], answer, listener)
      // The app gets the errors through its own promise.
      if (result instanceof Promise) result.then(note).catch(() => undefined)
      else note(result)
      return result
    })
  }
  const adjusted = (action: 'refund' | 'penalty', step: unknown) =>
    isStep(step) && step.cost !== 0 ? listener.onAdjust(action, step) : step
  for (const name of ['refund', 'penalty'] as const) {
    intercept(limiter, name, (call, [step, ...rest]) => call(adjusted(name, step), ...rest))
  }
  intercept(limiter, 'adjust', (call, [action, step, ...rest]) => {
    if (action !== 'refund' && action !== 'penalise') return call(action, step, ...rest)
    return call(action, adjusted(action === 'refund' ? action : 'penalty', step), ...rest)
  })
}

/** A proxy keeps the properties of the method, such as the calls of a test double. */
function intercept(target: object, name: string, run: (call: Call, args: unknown[]) => unknown) {
  const method = storedValue(target, name)
  if (typeof method !== 'function') return
  const apply = (original: Call, self: unknown, args: unknown[]) => {
    if (isHidden) return Reflect.apply(original, self, args)
    return run((...sent) => hidden(() => Reflect.apply(original, self, sent)), args)
  }
  try {
    Reflect.set(target, name, new Proxy(method as Call, { apply }))
  } catch {
    // A proxy that refuses changes is like a frozen object.
  }
}

/** The `get` of a proxy may return a function that looks up the method, and would find its replacement. */
function storedValue(target: object | null, name: string): unknown {
  if (target === null) return undefined
  const property = Reflect.getOwnPropertyDescriptor(target, name)
  return property === undefined ? storedValue(Reflect.getPrototypeOf(target), name) : property.value
}

function noteTaken(check: unknown, result: unknown, listener: CallListener): void {
  if (Array.isArray(check) && Array.isArray(result)) {
    for (const [at, one] of check.entries()) noteTaken(one, result[at], listener)
    return
  }
  const given = (result ?? {}) as Answer
  const { allowed, permit, failure, steps, each } = given.answer ?? given
  const { all, keys, cost } = (check ?? {}) as Partial<KeysCheck> & { all?: Check[] }
  if (!allowed || failure !== undefined || cost === 0) return
  if (all !== undefined) noteTaken(all, steps ?? each, listener)
  else if (keys !== undefined && Array.isArray(allowed)) {
    for (const [at, key] of keys.entries()) {
      const isPermit = Array.isArray(permit) && permit[at] === true
      if (allowed[at]) listener.onTaken({ rule: (check as KeysCheck).rule, key }, isPermit)
    }
  } else if (isStep(check)) listener.onTaken(check, permit === true)
}

function isStep(value: unknown): value is Step {
  return typeof (value as Partial<Step> | null | undefined)?.key === 'string'
}
