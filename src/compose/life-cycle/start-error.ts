import { printable } from '../../base/terminal/printable.ts'
import { RulesError } from '../../rules/loading/rules-error.ts'

/** Errors that prevent the start of a node or of workers. */

/** A system error names the address but not the option, so the option is added. */
export async function withOptionName<Result>(
  option: string,
  listening: Promise<Result>,
): Promise<Result> {
  try {
    return await listening
  } catch (error) {
    throw isProgrammingError(error) ? error : new Error(`${option}: ${errorChainText(error)}`)
  }
}

/**
 * Bugs in this program. All other errors during the start are caused by options, files or ports.
 */
export function isProgrammingError(error: unknown): boolean {
  return [TypeError, ReferenceError, RangeError].some((defect) => error instanceof defect)
}

/**
 * The messages of the error and its causes, outermost first. Only errors in rules have several lines.
 */
export function errorChainText(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  const message = error instanceof RulesError ? error.message : printable(error.message)
  return error.cause === undefined ? message : `${message}: ${errorChainText(error.cause)}`
}
