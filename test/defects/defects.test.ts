import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { SCENARIOS } from '../../sim/scenarios/all.ts'
import { DEFECTS } from './all.ts'
import { edited, planted } from './defect.ts'
import { recordedTrial, withTable } from './docs-table.ts'
import { HONEST_SWARM } from './fair.ts'
import { FLEET_DAY, LARGE_TABLES, SCARCE_DAY } from './fleets.ts'
import {
  CALLERS_RUN,
  NUMBERS_RUN,
  OVERSHOOT_RUN,
  OVERSHOOT_SWARMS,
  PER_NODE_RUN,
  TOTALS_RUN,
} from './overshoot.ts'
import { rowOf } from './report.ts'

const read = (path: string) => readFileSync(join(process.cwd(), path), 'utf8')

describe('every defect', () => {
  test('has a unique name', () => {
    expect(new Set(DEFECTS.map(({ name }) => name)).size).toBe(DEFECTS.length)
  })

  test.each(DEFECTS)('$name still applies to the sources', (defect) => {
    const texts = planted(defect, process.cwd())
    expect(texts.size).toBeGreaterThan(0)
    for (const [file, text] of texts) expect(text).not.toBe(read(file))
  })

  test.each(DEFECTS)('$name names existing scenarios', ({ scenarios }) => {
    const saved = readdirSync(new URL('../sim/regressions/', import.meta.url))
    const runs = [
      FLEET_DAY,
      SCARCE_DAY,
      LARGE_TABLES,
      HONEST_SWARM,
      OVERSHOOT_RUN,
      PER_NODE_RUN,
      NUMBERS_RUN,
      TOTALS_RUN,
      CALLERS_RUN,
      ...Object.values(OVERSHOOT_SWARMS),
    ]
    const names = [...SCENARIOS.map(({ name }) => name), ...saved, ...runs]
    expect(names).toEqual(expect.arrayContaining([...scenarios]))
  })
})

describe('applying an edit', () => {
  const edit = { file: 'a.ts', find: 'level', replace: '$& and' }

  test('inserts the replacement literally', () => {
    expect(edited('the level', edit)).toBe('the $& and')
  })

  test.each(['nothing', 'level by level'])(
    'fails if %j does not contain the text exactly once',
    (text) => {
      expect(() => edited(text, edit)).toThrow(/no longer applies: a\.ts contains (0|2) times/)
    },
  )
})

describe('the table of defects', () => {
  const trial = { name: 'swarm', seed: 7 }
  const violation = { invariant: 9, oracle: 'some oracle', atMs: 1, what: 'x' }
  const rows = [[{ trial, violation }], []].map((found, index) => {
    const defect = { name: `defect-${index}`, breaks: 'a | b', edits: [], scenarios: [] }
    return rowOf({ defect, hunted: { found, runs: 3, unsound: [] }, tookMs: 1 })
  })
  const page = 'before\n<!-- defects:begin -->\nold\n<!-- defects:end -->\nafter'

  test('replaces only the text between its markers', () => {
    const text = withTable(page, rows)
    expect(text).toMatch(/^before\n<!--[\s\S]*\| 9 \| swarm, seed 7 \|[\s\S]*-->\nafter$/)
    expect(text).not.toContain('old')
  })

  test('says which defects were not caught', () => {
    expect(withTable(page, rows)).toMatch(/`defect-1` .* \| none \| 3 runs \|/)
  })

  test('names the trial with which the next hunt begins', () => {
    expect(recordedTrial(withTable(page, rows), 'defect-0')).toEqual(trial)
    expect(recordedTrial(withTable(page, rows), 'defect-1')).toBeUndefined()
  })

  test('requires markers', () => {
    expect(() => withTable('a page', rows)).toThrow('defects:begin')
  })
})
