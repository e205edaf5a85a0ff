import { beforeEach, expect, test } from 'vitest'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'
import type { TestNode } from '../../support/in-process/test-node.ts'
import { outputOf } from '../command-output.ts'

/** Replaces all times. */
const TIME = '1970-01-01T00:00:00.000Z'
const RULES = [
  { name: 'per-user', mode: 'shadow', limits: [{ rate: '2/m' }] },
  { name: 'strict', limits: [{ rate: '1/m' }] },
]

const nodes = nodesToClose()
let node: TestNode
let admin: string

beforeEach(async () => {
  node = await nodes.create({ name: 'solo', rules: { version: 1, rules: RULES } })
  admin = await node.listenAdmin('127.0.0.1:0')
})

async function weir(...args: string[]): Promise<readonly string[]> {
  const lines = await outputOf(...args, '--admin', admin)
  return lines.map((line) => line.replaceAll(/\d{4}-\S+Z/g, TIME))
}

test('weir compare shows the decisions of both limiters, and where they differ', async () => {
  expect(await weir('compare')).toEqual([
    'ok',
    'no check says what another limiter decided: see docs/tasks/migration.md',
  ])
  for (let n = 0; n < 6; n++)
    await node.check({ rule: 'per-user', key: 'acme', compare: 'allowed' })
  await node.check({ rule: 'per-user', key: '\u009b31mred', compare: 'denied' })
  await node.check({ rule: 'strict', key: 'bob', compare: 'allowed' })
  await node.check({ rule: 'strict', key: 'bob', compare: 'denied' })
  expect(await weir('compare')).toEqual([
    'ok',
    '**RULE       SINCE                      CHECKS   BOTH ALLOW   BOTH DENY   ONLY WEIR DENIES   ONLY THE OTHER DENIES   EQUAL**',
    `per-user   ${TIME}   7        2            0           4                  1                       28.5 %`,
    `strict     ${TIME}   2        1            1           0                  0                       100 %`,
    '',
    '**RULE       KEY            ONLY WEIR DENIES   ONLY THE OTHER DENIES   WHY WEIR DECIDED SO**',
    'per-user   acme           4                  0                       over_limit, 0 of 2 left',
    'per-user   \\u009b31mred   0                  1                       under_limit, 1 of 2 left',
  ])
})

test('weir compare prints JSON for one rule', async () => {
  await node.check({ rule: 'strict', key: 'bob', compare: 'allowed' })
  await node.check({ rule: 'per-user', key: 'bob', compare: 'allowed' })
  const [, json = ''] = await weir('compare', '--rule', 'strict', '-o', 'json')
  expect(JSON.parse(json).rules).toMatchObject([{ rule: 'strict', bothAllow: 1, keys: [] }])
})
