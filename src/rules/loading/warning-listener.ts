import type { PrintableError } from '../../base/documents/diagnostic.ts'

/** Receives warnings about valid rules. */
export interface WarningListener {
  /** The current time, for warnings that depend on it. */
  readonly nowMs: number
  onWarning(warning: PrintableError): void
  /** Receives alternatives for settings that are often not the best. */
  onSuggestion?(suggestion: PrintableError): void
}
