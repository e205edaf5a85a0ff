import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'
import { startTestNode, type TestNode } from '../../support/in-process/test-node.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'
import { outputOf } from '../command-output.ts'
import { applyCommands, commandsIn, predictionsIn } from './suggested-commands.ts'

const { folder } = temporaryFolder()
const nodes = nodesToClose()

/** Sends checks, and returns how many are refused. */
type Traffic = (node: TestNode) => Promise<number>

/**
 * One node stores the usage of the traffic. A second one suggests limits by it, gets them, and decides
 * the same traffic.
 */
async function followAdvice(file: object, traffic: Traffic) {
  const options = {
    rules: { version: 1, ...file },
    usageFolder: mkdtempSync(join(folder, 'usage-')),
  }
  const startMs = Date.UTC(2026, 10, 21, 12)
  const first = await startTestNode({ ...options, clock: { nowMs: () => startMs } })
  await traffic(first)
  await first.close()
  const second = await nodes.create({ ...options, clock: { nowMs: () => startMs + 600_000 } })
  const admin = await second.listenAdmin('127.0.0.1:0')
  const usage = await outputOf('usage', '--rule', 'api', '--key', 'a', '--json', '--admin', admin)
  const lines = await outputOf('suggest', '--rule', 'api', '--admin', admin)
  await applyCommands(lines, admin)
  expect(await traffic(second)).toBe(0)
  expect(new Set(predictionsIn(lines))).toEqual(new Set([0]))
  return { commands: commandsIn(lines), usage: JSON.parse(usage[1] ?? '') }
}

async function send(node: TestNode, count: number, check: object = {}): Promise<number> {
  let refused = 0
  for (let sent = 0; sent < count; sent++) {
    const answer = await node.check({ rule: 'api', key: 'a', ...check })
    if (!('allowed' in answer && answer.allowed)) refused++
  }
  return refused
}

const ruleWith = (...limits: object[]) => ({ rules: [{ name: 'api', limits }] })

test('refused checks count with their cost', async () => {
  const { commands, usage } = await followAdvice(ruleWith({ rate: '50/m' }), (node) => {
    return send(node, 20, { cost: 10 })
  })
  expect(commands).toEqual(['rollout start --rule api --limits 200/m'])
  expect(usage).toMatchObject({ used: 50, refused: 15 })
})

test('a settlement above its estimate counts, but only once', async () => {
  const { commands, usage } = await followAdvice(ruleWith({ rate: '90000/m' }), async (node) => {
    for (let sent = 0; sent < 10; sent++) {
      const reserved = await node.reserve({ rule: 'api', key: 'a', cost: 100 })
      if (!('id' in reserved) || reserved.id === undefined) return 1
      await node.settle(reserved.id, 3_000)
      await node.settle(reserved.id, 3_000)
    }
    return 0
  })
  expect(commands).toEqual(['rollout start --rule api --limits 30000/m'])
  expect(usage).toMatchObject({ used: 30_000 })
})

test('the limit has room for estimates that a settlement returns later', async () => {
  const { commands } = await followAdvice(ruleWith({ rate: '90000/m' }), async (node) => {
    const reserve = () => node.reserve({ rule: 'api', key: 'a', cost: 3_000 })
    const ids = [await reserve(), await reserve()].flatMap((one) => ('id' in one && one.id) || [])
    for (const id of ids) await node.settle(id, 10)
    return 2 - ids.length
  })
  expect(commands).toEqual(['rollout start --rule api --limits 6000/m'])
})

test('a penalty counts', async () => {
  const { commands } = await followAdvice(ruleWith({ rate: '900/m' }), async (node) => {
    await node.adjust('penalise', { rule: 'api', key: 'a', cost: 40 })
    return send(node, 2)
  })
  expect(commands).toEqual(['rollout start --rule api --limits 42/m'])
})

test('the algorithm and a limit of concurrency stay', async () => {
  const permits = { algorithm: 'concurrency', count: 50, expires: '1m' }
  const file = ruleWith({ rate: '5/m', algorithm: 'sliding-window' }, permits)
  const { commands } = await followAdvice(file, (node) => send(node, 20))
  const limits = JSON.stringify([{ rate: '20/m', algorithm: 'sliding-window' }, permits])
  expect(commands).toEqual([`rollout start --rule api --limits '${limits}'`])
})

test('each tier gets a command, which also suits the other rules of the tier', async () => {
  const tiered = { tier: '{descriptor.plan}', tier_default: 'free' }
  const limited = { limits: [{ rate: '5/m' }] }
  const tiers = { free: limited, gold: limited, idle: limited }
  const rules = ['api', 'search'].map((name) => ({ name, ...tiered }))
  const { commands } = await followAdvice({ tiers, rules }, async (node) => {
    const gold = { key: 'b', cost: 2, descriptor: () => 'gold' }
    return (
      (await send(node, 3)) +
      (await send(node, 8, { rule: 'search' })) +
      (await send(node, 20, gold))
    )
  })
  expect(commands).toEqual([
    'rollout start --tier free --limits 8/m',
    'rollout start --tier gold --limits 40/m',
  ])
})

test('a key with an override does not raise the limit of the others', async () => {
  const overrides = [{ rule: 'api', key: 'big-*', limits: [{ rate: '900/m' }] }]
  const { commands } = await followAdvice(
    { ...ruleWith({ rate: '5/m' }), overrides },
    async (node) => {
      return (await send(node, 7)) + (await send(node, 30, { key: 'big-1', cost: 3 }))
    },
  )
  expect(commands).toEqual(['rollout start --rule api --limits 7/m'])
})
