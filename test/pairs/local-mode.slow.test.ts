import { describe, expect, test } from 'vitest'
import { play } from './ledger/play.ts'
import { PACE, type Properties, type Step } from './ledger/sequence.ts'

const slow = (count: number) => ({ rate: `${count}/30d` })
const LOCAL: Properties = { decided_by: 'local' }
const READS = [0, 1, 2].map((node): Step => ({ action: 'read', node }))
const TOGGLE: Step = { action: 'toggle', property: 'decided_by' }

/** What each node answers to a check with cost 0 after the steps. The rule has a burst of 180. */
async function finalAnswers(properties: Properties, steps: readonly Step[]) {
  const file = { properties, limits: { free: [slow(180)], pro: [slow(120)] }, other: [slow(120)] }
  const { wrong, lines } = await play({ key: 'key-600', file, steps: [...steps, ...READS] }, 1)
  expect(wrong).toEqual([])
  return lines.slice(-READS.length).map((line) => line.split('  0: ')[1])
}

const atEachNode = (left: number) => READS.map(() => `under_limit by local, ${left} left`)

describe.each([
  { table: 'the same table', limits: [slow(60)] },
  { table: 'another table', limits: [slow(60), PACE] },
])('a key has used 72 tokens, and gets a burst of 60 in $table', ({ limits }) => {
  const LOWERING: readonly Step[] = [
    { action: 'check', node: 1, cost: 53 },
    { action: 'check', node: 2, cost: 19 },
    { action: 'file', limits },
  ]

  test('all nodes take a refund from the excess first', async () => {
    const steps: Step[] = [...LOWERING, { action: 'refund', node: 2, cost: 20 }]
    expect(await finalAnswers(LOCAL, steps)).toEqual(atEachNode(8))
  })

  test('all nodes take a settlement from the excess first', async () => {
    const steps: Step[] = [
      ...LOWERING.with(1, { action: 'reserve', node: 2, cost: 19 }),
      { action: 'settle', node: 2, cost: 0 },
    ]
    expect(await finalAnswers(LOCAL, steps)).toEqual(atEachNode(7))
  })

  test('its owner continues with the same level as the others when local mode begins', async () => {
    const steps: Step[] = [TOGGLE, ...LOWERING, { action: 'refund', node: 2, cost: 20 }, TOGGLE]
    expect(await finalAnswers(LOCAL, steps)).toEqual(atEachNode(8))
  })
})

test.each(['override', 'set key'] as const)(
  'each node answers for a key whose use waits for its tier: %s',
  async (action) => {
    const steps: Step[] = [
      { action, node: 2, limits: [slow(240)] },
      { action: 'check', node: 1, cost: 12 },
      { action, node: 2 },
    ]
    const properties = { ...LOCAL, tier: '{descriptor.plan}' }
    // The quota of a node is a third of the burst.
    expect(await finalAnswers(properties, steps)).toEqual(atEachNode(60))
  },
)

test.each([
  ['ends', [], [TOGGLE]],
  ['begins', [TOGGLE], [TOGGLE]],
])('a key with an override keeps its debt when local mode %s', async (_, before, after) => {
  const steps: Step[] = [
    ...before,
    { action: 'override', limits: [slow(90)] },
    { action: 'penalty', node: 2, cost: 96 },
    ...after,
    { action: 'read', node: 0 },
    { action: 'refund', node: 1, cost: 16 },
  ]
  for (const properties of [LOCAL, { ...LOCAL, tier: '{descriptor.plan}' }]) {
    for (const answer of await finalAnswers(properties, steps)) expect(answer).toMatch(/, 10 left$/)
  }
})

test('a key with an override keeps its use if local mode ends and begins at once', async () => {
  const steps: Step[] = [
    { action: 'check', node: 1, cost: 12 },
    { action: 'override', limits: [slow(90)] },
    TOGGLE,
    { action: 'check', node: 0, cost: 68 },
    TOGGLE,
    TOGGLE,
    TOGGLE,
  ]
  expect(await finalAnswers(LOCAL, steps)).toEqual(atEachNode(10))
})

test('a node takes a refund from the excess first, also after that of another node', async () => {
  const steps: Step[] = [
    ...[60, 60, 58].map((cost, node): Step => ({ action: 'check', node, cost })),
    { action: 'file', limits: [slow(60), slow(120)] },
    { action: 'refund', node: 2, cost: 100 },
    { action: 'refund', node: 0, cost: 26 },
  ]
  expect(await finalAnswers(LOCAL, steps)).toEqual(atEachNode(8))
})
