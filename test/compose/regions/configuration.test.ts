import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { OPTIONS } from '../../../src/compose/options/option-table.ts'
import { createNode } from '../../../src/index.ts'
import { weir } from './regional-nodes.ts'

const EACH = [{ rate: '3/d', per: 'region' }]
const PLAIN = { name: 'api', limits: [{ rate: '5/d' }] }
const BOTH = { name: 'api', limits: [...PLAIN.limits, ...EACH] }

test.each([
  ['in a tier', { tiers: { free: { limits: EACH } }, rules: [PLAIN] }, /tiers\.free.*per/],
  [
    'in an override',
    { rules: [PLAIN], overrides: [{ rule: 'api', key: 'a', limits: EACH }] },
    /overrides.*per/,
  ],
  [
    'with a name of 64 bytes',
    { rules: [{ ...BOTH, name: 'a'.repeat(64) }] },
    /too long by 1 together with per: region/,
  ],
  [
    'of permits beside other limits',
    {
      rules: [
        {
          ...PLAIN,
          limits: [
            ...PLAIN.limits,
            { algorithm: 'concurrency', count: 3, expires: '1m', per: 'region' },
          ],
        },
      ],
    },
    /needs a rule of its own/,
  ],
  ['with a cost above its burst', { rules: [{ ...BOTH, cost: 4 }] }, /above the burst of 3/],
])('a limit per region %s is an error', async (_, rules, message) => {
  await expect(createNode({ rules })).rejects.toThrow(message)
})

test.each([
  [{ region: '' }, 'cluster.region: is empty'],
  [{ region: 'a'.repeat(65) }, 'at most 64'],
  [{ zone: 'z'.repeat(254) }, 'at most 253'],
  [{ capacity: 0 }, 'cluster.capacity: "0" must be a whole number from 1 to 16'],
  [{ capacity: 1.5 }, 'cluster.capacity: "1.5" must be a whole number'],
  [{ capacity: 17 }, 'cluster.capacity: "17" must be a whole number'],
])('a node does not start with %j', async (options, message) => {
  const cluster = { listen: ['127.0.0.1:0'], ...options }
  await expect(createNode({ rules: { rules: [PLAIN] }, cluster })).rejects.toThrow(message)
})

test.each([
  ['region', 'a b'],
  ['capacity', '0'],
  ['capacity', '17'],
  ['capacity', 'two'],
] as const)('weir serve refuses --%s %s', (option, value) => {
  expect(() => OPTIONS[option].parse(value)).toThrow()
})

test('weir rules check shows the limits per region', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'weir-regions-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const file = join(folder, 'rules.json')
  writeFileSync(file, JSON.stringify({ version: 1, rules: [BOTH, { name: 'each', limits: EACH }] }))
  const text = await weir('rules', 'check', file)
  expect(text).toMatch(/^api +5\/d burst 5 +enforce +open\n +3\/d burst 3 per region$/m)
  expect(text).toMatch(/^each +3\/d burst 3 per region +enforce +does not apply$/m)
})
