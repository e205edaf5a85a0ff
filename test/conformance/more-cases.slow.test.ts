import { readFileSync } from 'node:fs'
import { describe, test } from 'vitest'
import { play } from './play.ts'
import type { Case } from './world.ts'

// The guarantees of the rules reference in edge cases: calendars, windows, debts, refunds and
// changes. The expected numbers are calculated by hand.

const cases: readonly Case[] = JSON.parse(
  readFileSync(new URL('more-cases.json', import.meta.url), 'utf8'),
)

describe('edge cases', () => {
  test.each(cases)('$id', play)
})
