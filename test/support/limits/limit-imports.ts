import type { ImportProgress } from '../../../src/control/managed/imports/limit-import.ts'

/** A file that arrives in these pieces. */
export async function* fileOf(...pieces: readonly string[]) {
  for (const piece of pieces) yield Buffer.from(piece)
}

/** One line of JSON for each value. */
export function linesOf(values: readonly object[]): string[] {
  return values.map((value) => `${JSON.stringify(value)}\n`)
}

/** The invalid lines of an import, and its last report. A busy machine sends earlier reports, too. */
export async function resultsOf(events: AsyncIterable<object>): Promise<object[]> {
  const all: object[] = []
  for await (const event of events) all.push(event)
  return all.filter((event, at) => 'errors' in event || at === all.length - 1)
}

export async function lastOf(events: AsyncIterable<object>): Promise<ImportProgress> {
  return (await resultsOf(events)).at(-1) as ImportProgress
}
