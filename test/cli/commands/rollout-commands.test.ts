import { beforeEach, expect, test } from 'vitest'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'
import type { TestNode } from '../../support/in-process/test-node.ts'
import { outputOf } from '../command-output.ts'

// The commands for rollouts, against a real node.

const RULES = {
  tiers: { free: { limits: [{ rate: '5/m' }] } },
  rules: [
    { name: 'per-user', limits: [{ rate: '5/m' }] },
    { name: 'api', tier: '{descriptor.plan}', tier_default: 'free' },
  ],
}

const nodes = nodesToClose()
let node: TestNode
let admin: string

beforeEach(async () => {
  node = await nodes.create({ name: 'solo', rules: RULES })
  admin = await node.listenAdmin('127.0.0.1:0')
})

async function weir(...args: string[]): Promise<string> {
  return (await outputOf('rollout', ...args, '--admin', admin)).join('\n')
}

test('weir rollout starts, shows, promotes and aborts', async () => {
  const change = ['--limits', '50/m', '--burst', '9']
  expect(await weir('start', '--rule', 'per-user', ...change, '--dry-run')).toBe(
    'ok\nrule per-user: limits 5/m burst 5 -> 50/m burst 9\nthis was a dry run: nothing has changed',
  )
  expect(await weir('status')).toBe('ok\nthere is no rollout')
  expect(await weir('start', '--rule', 'per-user', ...change)).toMatch(
    /\nfor 10 % of the keys first, and for all after 2.*Z if there is no problem$/,
  )
  await weir('start', '--tier', 'free', ...change, '--observe', '2h')
  expect(await weir('status')).toMatch(/^tier free +50\/m burst 9 +running +0 +0\.0 % /m)
  expect(await weir('promote')).toMatch(/^usage\n.*rule per-user, tier free.*--rule or --tier/s)
  expect(await weir('promote', '--rule', 'per-user', '--author', 'ana')).toMatch(
    /^rule per-user: promoted at 2.*Z: by ana$/m,
  )
  expect(await node.check({ rule: 'per-user', key: 'a' })).toMatchObject({ limit: 9 })
  expect(await weir('abort')).toMatch(/^tier free: aborted at /m)
  expect(await weir('abort')).toMatch(/^rejected\n.*no such rollout is running/s)
  expect(await weir('start', ...change)).toMatch(/^usage\n.*--rule or --tier/s)
})
