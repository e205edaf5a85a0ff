import { isLikeNode } from './platform.ts'

interface Host {
  readonly process: { emitWarning(text: string, name: string): void }
  readonly console: { warn(text: string): void }
}

/** Writes to the standard error. In Node, `process.on('warning')` gets it as a `WeirWarning`. */
export function warn(text: string): void {
  const host = globalThis as Host
  // The text can quote a response.
  const line = text.replace(/\p{Cc}/gu, ' ')
  if (isLikeNode) host.process.emitWarning(line, 'WeirWarning')
  else host.console.warn(line)
}
