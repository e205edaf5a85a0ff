import { Type } from 'typebox'
import { parseDuration } from '../../rules/values/duration.ts'
import { problem } from '../../server/problem.ts'

const DAY_MS = 86_400_000

/** How far back stored usage or events matter. */
export function storedTime(byDefault: string) {
  const description = `the last 1 m to 30 d, such as 90m or 7d; default ${byDefault}`
  return Type.Optional(Type.String({ description }))
}

/** In milliseconds. Undefined if the text is not such a time. */
export function parseStoredTime(text: string): number | undefined {
  const ms = parseDuration(text) ?? 0
  return ms < 60_000 || ms > 30 * DAY_MS ? undefined : ms
}

export const WRONG_STORED_TIME = problem(
  'invalid_request',
  'since: write a time from 1m to 30d, such as 90m or 7d',
)
