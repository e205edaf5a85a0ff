import { type DestinationStream, type Logger, pino, stdTimeFunctions } from 'pino'

/** Writes one line of JSON for each event. */
export function createLogger(
  node: string | undefined,
  level: string,
  destination: DestinationStream,
): Logger {
  return pino(
    {
      level,
      base: { node },
      timestamp: stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
    },
    destination,
  )
}
