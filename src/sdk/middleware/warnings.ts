import { WarningLog } from '../client/warning-log.ts'

/** Warnings of the process: on stderr, and to `process.on('warning')`. */
export class Warnings extends WarningLog {
  constructor() {
    super((text) => process.emitWarning(text, 'WeirWarning'))
  }
}
