import { expect, test } from 'vitest'
import { UPKEEP_MS } from '../../../cluster/scheduler/tick-schedule.ts'
import { COMPACTION_AFTER_MS } from '../../../src/core/node/compactor.ts'
import { Generations, PLAN_KEYS, PLAN_TOKENS } from '../../support/core/generations.ts'

/** A calm node begins the pass in one upkeep, and makes its first step in the next. */
const CALM_MS = COMPACTION_AFTER_MS + 2 * UPKEEP_MS + 4_000

/** A new key has one row. */
test.each([
  { generations: 1_000, lasting: 0, rowsMax: 2 },
  { generations: 100, lasting: 1, rowsMax: 3 },
])(
  'after $generations generations beside $lasting lasting nodes, a key has at most $rowsMax rows',
  ({ generations, lasting, rowsMax }) => {
    const fleet = new Generations()
    for (let generation = 1; generation <= generations; generation++)
      fleet.next(generation % 10 === 0 ? CALM_MS : 100, lasting)
    for (const answer of fleet.answers)
      expect(answer).toMatchObject({ remaining: PLAN_TOKENS - generations, consistency: 'exact' })
    for (const limiter of fleet.limiters) {
      const rows = limiter.rule('plan')?.store.table.rowCount
      expect(rows).toBeLessThanOrEqual(rowsMax * PLAN_KEYS.length)
      expect(limiter.actors.scopes().length).toBeLessThan(10)
    }
  },
  600_000,
)
