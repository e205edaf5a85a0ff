import { describe, expect, test, vi } from 'vitest'
import { type Pause, planPause } from '../../support/in-process/paused-node.ts'
import { FORMS, startTeamCluster } from '../../support/in-process/team-cluster.ts'

const OWNER = 1
const ENTRIES = [0, 2]
const GOSSIP_MS = 1_200
const USER = { limits: [{ rate: '10/d' }] }

/** The owner of the user's key. If the asked node knew that the user is refused, the team would take nothing. */
const otherThan = (entry: number) => 2 - entry

/** Before and after the owner executes each of the first two forwards. */
function pausesOf(forMs: number): Pause[] {
  return [1, 2].flatMap((atForward) =>
    [false, true].map((isExecuted) => ({ forMs, atForward, isExecuted })),
  )
}

describe('a refused check takes nothing and gives nothing while the owner of the team pauses', () => {
  test('with 30 of 100 tokens left', async () => {
    const { cluster, stepOf, isAllowed, remainingOf } = await startTeamCluster(
      { limits: [{ rate: '100/d' }] },
      USER,
    )
    for (const entry of ENTRIES) {
      const [team, user] = [stepOf('team', OWNER, 10), stepOf('user', 0, 10)]
      await cluster.check({ ...team, cost: 70 })
      await cluster.check(user)
      await cluster.pause(GOSSIP_MS)
      planPause(cluster.node(OWNER), { forMs: 400, atForward: 1 })
      expect(await cluster.until(isAllowed('all', [team, user], entry))).toBe(false)
      await cluster.pause(400 + GOSSIP_MS)
      expect(await remainingOf(team)).toBe(30)
    }
  })

  // With so many tokens, the team's step takes its cost before the user's step refuses.
  const bucket = { rate: '1000/30d' }
  test.each([
    ...FORMS.map((form) => [form, 400, bucket] as const),
    ['all', 2_500, bucket],
    ['all', 400, { rate: '1000/d', algorithm: 'fixed-window' }],
    ['all', 400, { rate: '1000/d', algorithm: 'sliding-window' }],
    ['all', 400, { ...bucket, per: 'region' }],
  ] as const)('%s, for %i ms, under %j', async (form, forMs, limit) => {
    const { cluster, stepOf, isAllowed, remainingOf } = await startTeamCluster(
      { limits: [limit] },
      USER,
    )
    for (const entry of ENTRIES) {
      const user = stepOf('user', otherThan(entry), 10)
      await cluster.check(user)
      const adjust = vi.spyOn(cluster.node(entry).driver, 'adjust')
      for (const pause of pausesOf(forMs)) {
        const team = stepOf('team', OWNER, 10)
        await cluster.check({ ...team, cost: 70 })
        await cluster.pause(GOSSIP_MS)
        planPause(cluster.node(OWNER), pause)
        expect(await cluster.until(isAllowed(form, [team, user], entry))).toBe(false)
        await cluster.pause(forMs + GOSSIP_MS)
        expect(await remainingOf(team), JSON.stringify({ entry, pause })).toBe(930)
      }
      expect(adjust.mock.calls.map(([action]) => action)).toEqual(Array(4).fill('undo'))
    }
  })

  test.each(ENTRIES)(
    'the fallback has the tokens again during the pause, entry %i',
    async (entry) => {
      const { cluster, stepOf, isAllowed } = await startTeamCluster(
        { limits: [bucket], on_partition: 'open' },
        USER,
      )
      const [team, user] = [stepOf('team', OWNER, 10), stepOf('user', otherThan(entry), 10)]
      await cluster.check(user)
      planPause(cluster.node(OWNER), { forMs: 900, atForward: 1 })
      await cluster.until(isAllowed('all', [team, user], entry))
      expect(await cluster.check({ ...team, cost: 0 }, entry)).toMatchObject({
        decidedBy: 'replica',
        remaining: 1_000,
      })
    },
  )

  test('another node gives the tokens back if the owner dies', async () => {
    const { cluster, stepOf, isAllowed, remainingOf } = await startTeamCluster(
      { limits: [bucket], on_partition: 'open' },
      USER,
    )
    const [team, user] = [stepOf('team', OWNER, 10), stepOf('user', otherThan(0), 10)]
    await cluster.check(user)
    await cluster.check({ ...team, cost: 70 })
    planPause(cluster.node(OWNER), { forMs: 60_000, atForward: 2 })
    await cluster.until(isAllowed('all', [team, user], 0))
    await cluster.pause(400)
    cluster.kill(OWNER)
    await cluster.pause(GOSSIP_MS)
    expect(await remainingOf(team)).toBe(930)
  })

  test.each([900, 2_500])(
    'an undo that is %i ms late frees nothing in the next window',
    async (forMs) => {
      const limits = [{ rate: '1000/10s', algorithm: 'fixed-window' }]
      const { cluster, stepOf, isAllowed, remainingOf } = await startTeamCluster(
        { limits, on_partition: 'open' },
        USER,
      )
      const [team, user] = [stepOf('team', OWNER, 10), stepOf('user', otherThan(0), 10)]
      await cluster.check(user)
      await cluster.pause(10_000 - (Date.now() % 10_000) - 50)
      planPause(cluster.node(OWNER), { forMs, atForward: 2 })
      await cluster.until(isAllowed('all', [team, user], 0))
      await cluster.pause(100)
      await cluster.check({ ...team, cost: 200 }, forMs < 1_000 ? OWNER : 0)
      await cluster.pause(forMs + GOSSIP_MS)
      expect(await remainingOf(team)).toBe(800)
    },
  )
})

describe.each(ENTRIES)('an adjustment at node %i counts once while the owner pauses:', (entry) => {
  async function start() {
    const { cluster, stepOf, remainingOf } = await startTeamCluster(
      { limits: [{ rate: '100/d' }], on_partition: 'open' },
      USER,
    )
    const team = stepOf('team', OWNER, 10)
    const { checks } = cluster.node(entry)
    const reserved = await cluster.until(checks.reserve({ ...team, cost: 70 }))
    await cluster.pause(GOSSIP_MS)
    const remainingAfter = async (adjust: () => unknown) => {
      planPause(cluster.node(OWNER), { forMs: 800, atForward: 1 })
      await cluster.until(adjust())
      await cluster.pause(800 + GOSSIP_MS)
      return remainingOf(team)
    }
    return { cluster, checks, team, id: (reserved as { id: string }).id, remainingAfter }
  }

  test.each([
    ['refund', 40],
    ['penalise', 20],
  ] as const)('%s', async (action, remaining) => {
    const { checks, team, remainingAfter } = await start()
    expect(await remainingAfter(() => checks.adjust(action, team))).toBe(remaining)
  })

  test.each([60, 80])('a settlement of %i', async (used) => {
    const { checks, id, remainingAfter } = await start()
    expect(await remainingAfter(() => checks.settle(id, used))).toBe(100 - used)
  })

  test('refunds that another node relays, because the circuit breaker is open', async () => {
    const { checks, team, remainingAfter } = await start()
    const refundThree = () => Promise.all([1, 2, 3].map(() => checks.adjust('refund', team)))
    expect(await remainingAfter(() => refundThree().then(refundThree))).toBe(90)
  })

  test('the owner still executes a refund that only seems late, because a clock has lost time', async () => {
    const { cluster, checks, team } = await start()
    const { id } = cluster.node(entry).driver.core.replica.membership.self
    cluster
      .node(OWNER)
      .driver.core.replica.clockOffsets.recordFrame(id, Date.now() + 500, Date.now())
    expect(await cluster.until(checks.adjust('refund', team))).toMatchObject({
      decidedBy: 'owner',
      remaining: 40,
    })
  })
})
