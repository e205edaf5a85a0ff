/** A program can have several copies of this class: as CommonJS and ES module, or in its bundles. */
const BRAND = Symbol.for('weir.WeirRequestError')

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
   * The status that a node gives to this error. It is not named `status`,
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

Object.defineProperty(WeirRequestError.prototype, BRAND, { value: true })
Object.defineProperty(WeirRequestError, Symbol.hasInstance, {
  value(this: typeof WeirRequestError, value: unknown): boolean {
    if (this === WeirRequestError) return BRAND in Object(value)
    return Object.prototype.isPrototypeOf.call(this.prototype, value as object)
  },
})
