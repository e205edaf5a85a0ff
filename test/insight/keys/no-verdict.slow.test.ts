import { once } from 'node:events'
import { mkdtempSync } from 'node:fs'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import express from 'express'
import { rateLimit } from 'express-rate-limit'
import { describe, expect, onTestFinished, test } from 'vitest'
import { run } from '../../../src/cli/program.ts'
import type { LimitsInput } from '../../../src/rules/limits-input.ts'
import { WeirStore } from '../../../src/sdk/stores/express-rate-limit.ts'
import { outputOf } from '../../cli/command-output.ts'
import { RecordedTerminal } from '../../cli/recorded-terminal.ts'
import { closeNodes, type RegionalNode, startNodes } from '../../compose/regions/regional-nodes.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'
import { PATIENCE_MS } from '../../support/patience.ts'

const TIERS = {
  free: { limits: [{ rate: '1000/month' }] },
  team: { limits: [{ rate: '1000000/month' }] },
  staff: { limits: 'unlimited' },
  none: { limits: [{ rate: '0/s' }] },
}
const APART = { tier: '{descriptor.plan}', tier_default: 'free', tiers_count: 'apart' }
const TOGETHER = { ...APART, tiers_count: 'together' }
const OF_REQUESTS = { name: 'api', limits: 'unlimited', limits_from_request: true }
const inTier = (tier: string, cost: number) => ({
  rule: 'api',
  key: 'acme',
  cost,
  descriptor: () => tier,
})
const nodes = nodesToClose()

/** Runs commands about a key. Each returns its exit, and then its lines. */
function commandsAt({ url, admin }: RegionalNode, key = 'acme') {
  return async (command: string, ...more: string[]) => {
    const address = ['reset', 'usage'].includes(command) ? ['--admin', admin] : ['--url', url]
    return (await outputOf(command, '--rule', 'api', '--key', key, ...address, ...more)).join('\n')
  }
}

async function start(
  rule: object,
  dataDir = mkdtempSync(join(tmpdir(), 'weir-')),
  nowMs = Date.UTC(2027, 1, 12, 10),
) {
  const rules = { tiers: TIERS, rules: [{ name: 'api', ...rule }] }
  const node = await nodes.create({
    rules,
    snapshotFile: join(dataDir, 'snapshot'),
    clock: { nowMs: () => nowMs },
  })
  const [url, admin] = [await node.listen('127.0.0.1:0'), await node.listenAdmin('127.0.0.1:0')]
  return { node, url, admin, rule, dataDir, nowMs, weir: commandsAt({ node, url, admin }) }
}

async function restart({ node, rule, dataDir, nowMs }: Awaited<ReturnType<typeof start>>) {
  await node.close()
  return start(rule, dataDir, nowMs + 5_000)
}

describe('a customer whose tier is not known', () => {
  test('gets no verdict after a restart, however often an operator asks, until the tier is named', async () => {
    const before = await start(TOGETHER)
    await before.node.check(inTier('team', 1_501))
    expect(await before.weir('explain')).toContain('=> ALLOW 998499 of 1000000')
    const { weir, admin } = await restart(before)
    expect(await weir('usage', '--tier', 'team')).toContain(
      'in tier team: 1000000/month: 1501 used',
    )
    expect(await weir('usage', '--tier', 'tean')).toMatch(/^rejected.*"tean".*team/s)
    for (const command of ['explain', 'usage', 'explain']) {
      expect(await weir('peek')).toMatch(/^denied.*retryAfterMs +1432795000.*over_limit/s)
      const text = await weir(command)
      expect(text).toMatch(/^ok.*if its tier is team: 1501 used of 1000000\/month/s)
      expect(text).not.toMatch(/DENY|ALLOW|left|debt/)
      expect(await fetchJson(`${admin}/api/v1/debug?rule=api&key=acme`)).toMatchObject({
        noVerdict: { cause: 'tier' },
      })
    }
    expect(await weir('explain')).toMatch(/=> UNKNOWN .* --descriptor plan=TIER$/)
    expect(await weir('explain', '--descriptor', 'plan=team')).toContain('=> ALLOW 998499 of')
  })

  test.each(['free', 'staff', 'none'])('is reset if the default tier is %s', async (tier) => {
    const before = await start({ ...TOGETHER, tier_default: tier })
    await before.node.check(inTier('team', 1_501))
    const { node, weir } = await restart(before)
    expect(await weir('explain')).toContain('=> UNKNOWN')
    expect(await weir('reset')).toBe('ok\n**reset: the key has all its tokens again**')
    expect(await node.check(inTier('team', 0))).toMatchObject({ remaining: 1_000_000 })
  })

  test.each(['free', 'staff'])(
    'is refused by peek, with a note, if the default is %s',
    async (tier) => {
      const before = await start({ ...TOGETHER, tier_default: tier })
      await before.node.check(inTier('free', 1_000))
      const { url } = await restart(before)
      const terminal = new RecordedTerminal()
      expect(await run(['peek', '--rule', 'api', '--key', 'acme', '--url', url], terminal)).toBe(
        'denied',
      )
      expect(terminal.printed[0]).toContain('0 of 1000 left in tier free; the tier is assumed')
      expect(terminal.errors[0]).toMatch(/assumes tier free, .* --descriptor plan=TIER$/m)
    },
  )

  test('is denied during a block, which applies in all tiers', async () => {
    const before = await start({ ...TOGETHER, block: '1h' })
    for (const cost of [1_000, 1]) await before.node.check(inTier('free', cost))
    expect(await (await restart(before)).weir('explain')).toMatch(/blocked after.*=> DENY/s)
  })

  test('is not denied by the tier that was used up before an upgrade', async () => {
    const { node, weir } = await start(APART)
    await node.check(inTier('free', 1_000))
    expect(await weir('explain')).toContain('=> DENY')
    await node.check(inTier('team', 7))
    expect(await weir('explain')).toMatch(/in tier team: 999993 of.*=> UNKNOWN/s)
  })
})

describe('a key with limits in requests', () => {
  const LIMITS: readonly LimitsInput[] = [
    [{ rate: '3/d' }],
    [{ rate: '9/s' }, { rate: '3/month', timezone: 'Europe/Berlin' }],
    [{ rate: '3/h', algorithm: 'sliding-window' }],
    [{ rate: '3/h', algorithm: 'fixed-window', opens: 'first-hit' }],
    [{ algorithm: 'concurrency', count: 3, expires: '1h' }],
  ]

  test.each([{ limits: 'unlimited' }, { limits: [{ rate: '100/s' }] }, APART, TOGETHER])(
    'is explained and reset under %j, also after a restart',
    async (rule) => {
      let running = await start({ ...rule, limits_from_request: true })
      const checks = LIMITS.map((limits, at) => ({ rule: 'api', key: `k${at}`, cost: 3, limits }))
      for (const check of checks) await running.node.check(check)
      const unlockAll = async (explanation: RegExp) => {
        for (const check of checks) {
          const weir = commandsAt(running, check.key)
          expect(await weir('explain')).toMatch(explanation)
          expect(await weir('reset')).toMatch(/3 of 3 left|all its tokens/)
          expect(await weir('reset')).toContain('nothing was counted')
          expect(await running.node.check(check)).toMatchObject({ allowed: true, remaining: 0 })
        }
      }
      await unlockAll(/its last check.*=> DENY 0 of 3/s)
      running = await restart(running)
      await unlockAll(/ 3 used.*=> UNKNOWN/s)
    },
  )

  test('is shown by peek as it is typed, with a note', async () => {
    const { node, weir } = await start(OF_REQUESTS)
    await node.check({ rule: 'api', key: 'acme', cost: 3, limits: LIMITS[0] })
    expect(await weir('peek')).toMatch(/^ok\W+not limited.*note: .* --limits/s)
    expect(await weir('peek', '--limits', '3/d')).toMatch(/^denied\W+0 of 3 left(?!.*note)/s)
  })

  test('is not shown with its grant twice', async () => {
    const { node, admin, weir } = await start({ ...OF_REQUESTS, limits: [{ rate: '9/month' }] })
    const grant = ['--rule', 'api', '--key', 'acme', '--amount', '5', '--id', 'a', '--admin', admin]
    expect((await outputOf('limits', 'grant', ...grant)).join()).toMatch(/^ok/)
    await node.check({ rule: 'api', key: 'acme', cost: 8, limits: [{ rate: '3/month' }] })
    expect(await weir('explain')).toMatch(/8 used this month.*=> UNKNOWN/s)
    expect(await weir('explain', '--limits', '3/month')).toContain('=> DENY 0 of 8')
  })

  test('is reset in another region', async () => {
    const rules = { rules: [{ ...OF_REQUESTS, limits: [{ rate: '9/s', per: 'region' }] }] }
    const cluster = await startNodes(rules, [{ region: 'eu' }, { region: 'us' }])
    onTestFinished(async () => void (await closeNodes(cluster)))
    const [eu, us] = cluster as [RegionalNode, RegionalNode]
    const check = { rule: 'api', key: 'acme', cost: 3, limits: LIMITS[0] }
    await us.node.check(check)
    expect(await commandsAt(eu)('reset')).not.toContain('nothing was counted')
    expect(await us.node.check(check)).toMatchObject({ allowed: true })
  })

  test('is unlocked in express-rate-limit by a reset at any node', async () => {
    const cluster = await startNodes({ rules: [OF_REQUESTS] }, [{}, {}, {}])
    const url = cluster.map((node) => node.url)
    const store = new WeirStore({ url, rule: 'api', deadlineMs: PATIENCE_MS })
    const server = express()
      .use(rateLimit({ store, windowMs: 900_000, limit: 2, keyGenerator: () => 'ann' }))
      .use((_request, response) => void response.end())
      .listen(0, '127.0.0.1')
    onTestFinished(async () => {
      server.close()
      await store.shutdown()
      await closeNodes(cluster)
    })
    await once(server, 'listening')
    const { port } = server.address() as AddressInfo
    const get = async () => (await fetch(`http://127.0.0.1:${port}`)).status
    for (const node of cluster) {
      expect([await get(), await get(), await get()]).toEqual([200, 200, 429])
      expect(await commandsAt(node, 'ann')('reset')).toMatch(/nothing was.*rl:900000\/2:ann/s)
      const weir = commandsAt(node, 'rl:900000/2:ann')
      expect(await weir('explain')).toMatch(/ 3 used in the window.*=> UNKNOWN Weir only counts/s)
      expect(await weir('reset')).toContain('all its tokens again')
    }
    expect(await get()).toBe(200)
  })
})

test('explain says long waits in words', async () => {
  const { node, weir } = await start({ limits: [{ rate: '1/month' }], block: '3601s' })
  await node.check({ rule: 'api', key: 'acme' })
  expect(await weir('explain')).toContain('full again in 16 days 14 hours;')
  await node.check({ rule: 'api', key: 'acme' })
  expect(await weir('explain')).toContain('for another 1 hour 1 minute\n')
})

test('explain names no period that it only knows from the counts', async () => {
  const before = await start(OF_REQUESTS)
  await before.node.check({ rule: 'api', key: 'acme', cost: 5, limits: [{ rate: '50/d' }] })
  const { weir } = await restart(before)
  expect(await weir('explain')).toContain('  5 used recently\n')
})
