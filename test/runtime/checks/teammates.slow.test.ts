import { describe, expect, test, vi } from 'vitest'
import { FORMS, startTeamCluster } from '../../support/in-process/team-cluster.ts'

const NODES = [0, 1, 2]
const TEAM = { limits: [{ rate: '20/h' }] }
const USER = { limits: [{ rate: '5/h' }] }
const PLACES = NODES.flatMap((entry) =>
  [1, 2].flatMap((userOwner) =>
    [true, false].map((isUserFirst) => ({ entry, userOwner, isUserFirst })),
  ),
)

describe.each([0, 1])(
  'a user with %i tokens sends 25 checks at once, and teammates get the rest of 9',
  (left) => {
    test.each([
      ...FORMS.map((form) => [form, {}, {}] as const),
      ['all', { block: '1h' }, {}],
      ['all', { drain_on_deny: true }, {}],
      ['all', {}, { block: '1h' }],
      ['all', { block: '1h' }, { block: '1h' }],
      ['all', { limits: [{ rate: '1000/h' }, { rate: '20/h', per: 'region' }] }, {}],
      ['all', {}, { limits: [{ rate: '1000/d' }] }],
    ] as const)('%s, team %j, user %j', async (form, ofTeam, ofUser) => {
      const { cluster, stepOf, isAllowed, remainingOf } = await startTeamCluster(
        { ...TEAM, ...ofTeam },
        { ...USER, ...ofUser },
      )
      for (const place of PLACES) {
        const { entry, userOwner, isUserFirst } = place
        const [team, user] = [stepOf('team', 1), stepOf('user', userOwner)]
        const ask = (one: typeof user, at: number) =>
          isAllowed(form, isUserFirst ? [one, team] : [team, one], at)
        // Only the owners know of this use yet.
        const cost = (await remainingOf(user)) - left
        await cluster.check({ ...team, cost: 11 }, 1)
        await cluster.check({ ...user, cost }, userOwner)

        const flood = Array.from({ length: 25 }, () => ask(user, entry))
        const teammates: Promise<boolean>[] = []
        for (let at = 0; at < 9 - left; at++) {
          teammates.push(
            at % 2 === 0 ? ask(stepOf('user', 0), at % 3) : isAllowed('all', [team], at % 3),
          )
          await cluster.pause(1)
        }
        const admitted = async (all: Promise<boolean>[]) =>
          (await cluster.until(Promise.all(all))).filter(Boolean).length
        expect([await admitted(flood), await admitted(teammates)], JSON.stringify(place)).toEqual([
          left,
          9 - left,
        ])
      }
    })
  },
)

test('a user in debt who is asked with cost 0 leaves the last 9 tokens to the teammates', async () => {
  const { cluster, stepOf, isAllowed } = await startTeamCluster(TEAM, USER)
  const [team, user] = [stepOf('team', 1), stepOf('user', 2, 0)]
  await cluster.check({ ...team, cost: 11 }, 1)
  await cluster.until(cluster.node(2).checks.adjust('penalise', { ...user, cost: 9 }))
  await cluster.pause(1_000)

  const checks = Array.from({ length: 25 }, () => isAllowed('all', [team, user], 0))
  for (let at = 0; at < 9; at++) {
    checks.push(isAllowed('all', [team], at % 3))
    await cluster.pause(1)
  }
  expect(await cluster.until(Promise.all(checks))).toEqual(checks.map((_, at) => at >= 25))
})

test.each([
  { team: 1_000, user: 100, roundTrips: 1, questions: 2 },
  { team: 1_000, user: 10, roundTrips: 2, questions: 2 },
  { team: 20, user: 10, roundTrips: 2, questions: 4 },
  { team: 20, user: 1, roundTrips: 3, questions: 4 },
])(
  'an admitted check with $team and $user tokens takes $roundTrips round trips',
  async ({ team, user, ...expected }) => {
    const { cluster, stepOf } = await startTeamCluster(
      { limits: [{ rate: `${team}/h` }] },
      { limits: [{ rate: `${user}/h` }] },
    )
    const { driver } = cluster.node()
    const { check } = driver
    const askedMs: number[] = []
    vi.spyOn(driver, 'check').mockImplementation((request) => {
      askedMs.push(Date.now())
      return check(request)
    })
    expect((await cluster.check({ all: [stepOf('team', 1), stepOf('user', 2)] })).allowed).toBe(
      true,
    )
    expect({ roundTrips: new Set(askedMs).size, questions: askedMs.length }).toEqual(expected)
  },
)
