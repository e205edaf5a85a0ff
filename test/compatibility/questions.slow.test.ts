import { readFileSync, writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { type Exchange, factsOf, recordQuestions } from './questions.ts'
import { LAST_RELEASE, rulesFileOf, samplesOf } from './samples.ts'

// Questions and reports are JSON inside a frame. A node ignores one in which it misses a field, and
// operators then see only a part of their cluster.

/** The only release whose nodes ask those of this build. */
const release = LAST_RELEASE
const DEADLINE_MS = 150_000

/** Whether a node has problems depends on the machine. */
const isCertain = (fact: string) => !fact.startsWith('health: report.problems[]')

test(`nodes ask and report everything that those of release ${release} do`, {
  timeout: 2 * DEADLINE_MS,
}, async () => {
  const { json } = samplesOf(release)
  const released = json<readonly Exchange[]>('questions.json')
  expect(new Set(released.map(([subject]) => subject)).size).toBeGreaterThanOrEqual(23)
  const missingIn = (exchanges: readonly Exchange[]) => {
    const facts = factsOf(exchanges)
    return factsOf(released).filter((fact) => isCertain(fact) && !facts.includes(fact))
  }
  const isEnough = (exchanges: readonly Exchange[]) => missingIn(exchanges).length === 0
  // Usage moves between counters only if tiers count apart, as they do beside that release.
  const rules = rulesFileOf(release)
  const text = readFileSync(rules, 'utf8')
  writeFileSync(rules, text.replace('name: plans\n', '$&    tiers_count: apart\n'))
  expect(missingIn(await recordQuestions(rules, DEADLINE_MS, isEnough))).toEqual([])
})
