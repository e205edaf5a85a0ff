import { expect, test } from 'vitest'
import { entryConvergence } from '../../../../sim/checkers/cluster/entries.ts'
import { entryIdOf } from '../../../../sim/engine/entry-ids.ts'
import { entryWrite } from '../../../support/core/entries.ts'
import { stage } from '../stage.ts'

test('a confirmed change that no node has is reported (28)', () => {
  const { world, found, run } = stage(entryConvergence, {
    workload: [],
    entryChanges: [],
    safetyMs: 1_000,
  })
  world.confirmedEntryWrites.push(entryWrite({ id: entryIdOf('limit'), value: 'lost' }))
  run(8_000)
  expect(found).toEqual(['the confirmed change to lost is lost'])
})
