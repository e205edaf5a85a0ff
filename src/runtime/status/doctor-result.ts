/** The result of a check of `weir doctor`. */
export interface DoctorResult {
  /** Stable; see `weir doctor --help`. */
  readonly check: string
  readonly result: 'pass' | 'warn' | 'fail'
  readonly detail: string
  /** How to fix it. Absent if the check passes. */
  readonly mend?: string
}
