import { readFileSync } from 'node:fs'
import type { Case } from './world.ts'

/** Behaviour recorded from the tests of other limiters. */
export const CASES: readonly Case[] = JSON.parse(
  readFileSync(new URL('cases.json', import.meta.url), 'utf8'),
)
