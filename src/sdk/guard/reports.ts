import type { FallbackAnswer } from '../client/answer.ts'
import { isRuleFailure } from '../client/failure.ts'
import { loggedFailures, ruleFailureText } from '../client/outage-log.ts'
import type { WeirRequestError } from '../client/request-error.ts'
import type { WarningLog } from '../client/warning-log.ts'

/** Runs code of the app. `onError` gets its errors, also those of a promise. */
export function runHandler(handler: () => unknown, onError: (error: unknown) => void): void {
  try {
    const result = handler()
    if (result instanceof Promise) result.catch(onError)
  } catch (error) {
    onError(error)
  }
}

/** For a client of the app. The clients and nodes of Weir log their failures themselves. */
export function reportUnlogged(answer: FallbackAnswer, warnings: WarningLog): void {
  const { allowed, failure } = answer
  if (loggedFailures.has(failure)) return
  if (isRuleFailure(failure.code)) {
    const text = ruleFailureText(answer)
    warnings.everyMinute(text, text)
    return
  }
  const effect = allowed ? 'Requests pass without a limit' : 'Requests are denied'
  const text = `${effect}, because the limiter fails (${failure.code}): ${failure.detail}`
  warnings.everyMinute(text, effect)
}

export function reportUnavailable<Request>(
  options: { readonly onUnavailable?: (request: Request, answer: FallbackAnswer) => unknown },
  request: Request,
  answer: FallbackAnswer,
  warnings: WarningLog,
): void {
  reportUnlogged(answer, warnings)
  runHandler(
    () => options.onUnavailable?.(request, answer),
    (error) => warnings.everyMinute(`onUnavailable failed: ${error}`, 'onUnavailable'),
  )
}

/** For a mistake in the setup, such as a wrong token. */
export function reportRejection(error: WeirRequestError, warnings: WarningLog): void {
  // The message may contain a cost, which can differ for each request.
  warnings.everyMinute(`A request could not be checked. ${error.message}`, error.code)
}
