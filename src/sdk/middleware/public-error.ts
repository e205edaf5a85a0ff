import { WeirRequestError } from '../client/request-error.ts'
import { OptionError } from '../guard/option-values.ts'
import { reportRejection } from '../guard/reports.ts'
import type { Warnings } from './warnings.ts'

const MESSAGE = 'the rate limit of this request is not configured correctly'

/**
 * Prepares an error for the error handler of the app, which may send its message to the client.
 * Messages about options and checks can list the names of all rules, so only a warning has them.
 */
export function publicError(error: unknown, warnings: Warnings): unknown {
  // Frameworks take `undefined` for success, and Express passes the request on for 'route'.
  if (Object(error) !== error)
    return new Error(`A function of the rate limit threw ${String(error)}`)
  const isRejected = error instanceof WeirRequestError
  if (!isRejected && !(error instanceof OptionError)) return error
  if (isRejected) reportRejection(error, warnings)
  else warnings.everyMinute(`A request could not be checked. ${error.message}`, error.message)
  return isRejected ? new RejectedCheckError(error) : new Error(MESSAGE)
}

class RejectedCheckError extends WeirRequestError {
  constructor({ code, detail, httpStatus }: WeirRequestError) {
    super(code, detail, httpStatus)
    this.message = `${code}: ${MESSAGE}`
    // Some apps send errors as JSON, or their stack, which starts with the message.
    Object.defineProperty(this, 'detail', { enumerable: false })
    Error.captureStackTrace(this)
  }
}
