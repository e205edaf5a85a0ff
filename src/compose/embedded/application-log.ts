import type { Logger } from 'pino'
import { printable } from '../../base/terminal/printable.ts'
import { createLogger } from '../life-cycle/logger.ts'
import type { NodeOptions } from '../node-options.ts'
import type { NodeConfiguration } from '../options/node-configuration.ts'

const LEVELS = ['debug', 'info', 'warn', 'error'] as const

/** The logger of the application, or standard error. Writing to it never throws. */
export function openLog(given: NodeOptions['log'], { name, logLevel }: NodeConfiguration): Logger {
  // PM2 replaces the stream, so its descriptor leads to another log. The console also ignores a closed stream.
  // biome-ignore lint/plugin: It is the log of an application that has named no other.
  const write = (line: string) => console.error(printable(line.trimEnd()))
  const own = createLogger(name, logLevel, { write }).child({ name: 'weir' })
  if (given === undefined) return own
  if (LEVELS.some((level) => typeof given[level] !== 'function'))
    throw new Error(`createNode: log must be a logger with the methods ${LEVELS.join(', ')}`)
  // A logger such as the console has no level of its own.
  const levels = 'isLevelEnabled' in given ? (given as Logger) : own
  const isLevelEnabled = (level: string) => levels.isLevelEnabled(level)
  const methodFor =
    (level: (typeof LEVELS)[number]) =>
    (...line: Parameters<Logger['info']>) => {
      try {
        if (isLevelEnabled(level)) given[level](...line)
      } catch {
        own[level](...line)
      }
    }
  const methods = Object.fromEntries(LEVELS.map((level) => [level, methodFor(level)]))
  return Object.assign(Object.create(own), methods, { isLevelEnabled })
}
