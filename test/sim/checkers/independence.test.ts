import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'

const SIM = new URL('../../../sim/', import.meta.url)
const PRODUCT_IMPORT = /^import \{([^}]*)\} from '(?:\.\.\/)+(?:src|cluster|crdt)\//gm

/** These functions find or decode what a node holds. None says what it should hold or answer. */
const READERS = [
  ...['limitsName', 'ruleOfLimitsName', 'ruleOfSharedTable', 'digestBucketOf'],
  ...['sliceAt', 'startOfIncarnation', 'debtActorsOf', 'compareStamps', 'Placement'],
]

const ALLOWED_IN: Readonly<Record<string, readonly string[]>> = {
  // Finds the tables of a key.
  'checkers/model/key-sample.ts': [
    'limitsOfKey',
    'limitsOfRule',
    'sharedTableName',
    'oldestLive',
    'rememberedMs',
  ],
  // Runs the merge that it judges.
  'checkers/counters/merge-laws.ts': ['Limiter'],
}

test('oracles and bounds call no function of the product for an expected value', () => {
  const files = readdirSync(SIM, { recursive: true, encoding: 'utf8' }).filter((file) =>
    /^(checkers\/.*|swarm\/.*-bound)\.ts$/.test(file),
  )
  const imported = files.flatMap((file) => {
    const imports = [...readFileSync(new URL(file, SIM), 'utf8').matchAll(PRODUCT_IMPORT)]
    const names = imports.flatMap(([, list = '']) => list.split(',').map((name) => name.trim()))
    const functions = names.filter((name) => /[a-z]/.test(name) && !name.startsWith('type '))
    return functions.map((name) => ({ file, name }))
  })
  expect(imported.length).toBeGreaterThan(0)
  expect(
    imported.filter(({ file, name }) => ![...READERS, ...(ALLOWED_IN[file] ?? [])].includes(name)),
  ).toEqual([])
})
