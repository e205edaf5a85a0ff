/** The result of a check of `weir doctor`. */
export interface DoctorResult {
  /** Stable; see docs/reference/cli.md. */
  readonly check: string
  readonly result: 'pass' | 'warn' | 'fail'
  readonly detail: string
  /** How to fix it. Absent if the check passes. */
  readonly mend?: string
}
