/**
 * An error of the caller, to which `onFailure` does not apply: an invalid key, a cost above the
 * burst, or a wrong token. Nothing was counted.
 */
export class WeirRequestError extends Error {
  /** A stable code from docs/reference/errors.md. */
  readonly code: string
  /** What is wrong, where, and how to fix it. */
  readonly detail: string
  /**
   * The status of the response, or 400 for a node in this process. It is not named `status`,
   * because frameworks would use that for the response to their own client.
   */
  readonly httpStatus: number

  constructor(code: string, detail: string, httpStatus: number) {
    super(`${code}: ${detail}`)
    this.name = 'WeirRequestError'
    this.code = code
    this.detail = detail
    this.httpStatus = httpStatus
  }
}
