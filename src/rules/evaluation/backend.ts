import type {
  Answer,
  BackendCheck,
  CounterAdjustment,
  Recollection,
  Rejection,
} from '../../core/limiter/check.ts'

export type CounterResult = Answer | Rejection
export type BackendResult = CounterResult | Promise<CounterResult>

export interface WithFormerKey extends BackendCheck {
  /** See `former-keys.ts`. */
  readonly formerKey?: string | undefined
}

/** Decides checks whose `rule` is the name of a counter. A node implements it. */
export interface LimiterBackend {
  check(request: WithFormerKey): BackendResult
  /** With `after`, the adjustment and all later requests of its key wait for that result. */
  adjust(action: CounterAdjustment, request: WithFormerKey, after?: Promise<unknown>): BackendResult
}

export type Recall = (request: WithFormerKey) => Recollection

/**
 * Work that asks the backend several times. It is written like an async function, with `yield*` in
 * place of `await`. But it needs no promise if this node decides all its keys.
 */
export type Flow<Result> = Generator<Promise<unknown>, Result, unknown>

/** Runs a flow. Returns a promise only if the flow has to wait for another node. */
export function run<Result>(flow: Flow<Result>, awaited?: unknown): Result | Promise<Result> {
  const next = flow.next(awaited)
  return next.done ? next.value : next.value.then((value) => run(flow, value))
}

/** Waits for results that were asked for at the same time. */
export function* allOf<Value>(results: readonly (Value | Promise<Value>)[]): Flow<Value[]> {
  const isWaiting = results.some((result) => result instanceof Promise)
  return (isWaiting ? yield Promise.all(results) : results) as Value[]
}
