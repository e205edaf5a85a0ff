import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  describe,
  expect,
  onTestFinished,
  test,
} from 'vitest'
import { type Client, createClient } from '../../../src/sdk/client/index.ts'
import { sendJson, unlessShed } from '../../support/http/json-requests.ts'
import { checkAt } from '../../support/processes/node-requests.ts'
import { inspectionOf, keyOwnedBy } from '../../support/processes/real-cluster.ts'
import type { RealNode } from '../../support/processes/real-node.ts'
import { complaintsOf, DEADLINE_MS, MixedCluster, type Version } from './mixed-cluster.ts'
import { releaseMissing } from './released-build.ts'

// Several rules in one check, waiting, and their reservations, with one node of each release. They never
// count twice. An attempt that a late node spoils is repeated with new keys.

const RULES = `version: 1
rules:
  - { name: requests, limits: [{ rate: 10/d }] }
  - { name: tokens, limits: [{ rate: 100/d }] }
  - { name: paced, limits: [{ rate: 1/500ms, algorithm: sliding-window }, { rate: 10/d }] }
  - { name: bucket, limits: [{ rate: 2/s, burst: 1 }] }
  - { name: permit, limits: [{ algorithm: concurrency, count: 1, expires: 1h }] }
  - { name: jobs, limits: [{ algorithm: concurrency, count: 1, expires: 1h }, { rate: 3/d }] }
  - { name: regional, limits: [{ rate: 100/d }, { rate: 50/d, per: region }] }
`
const POLL = { timeout: DEADLINE_MS, interval: 100 }
const WAIT = { 'weir-wait': 'true' }
const maxWaitMs = 30_000

interface Step {
  readonly rule: string
  readonly key: string
  readonly cost: number
}

interface Reply {
  readonly allowed?: boolean
  readonly again?: boolean
  readonly remaining?: number
  readonly reservation?: string
}

const missing = releaseMissing()
let cluster: MixedCluster | undefined
let keyCount = 0

beforeAll(async () => {
  if (missing !== undefined) return
  cluster = await MixedCluster.start(['old', 'new'], RULES, false, 0)
  await cluster.agreeOnRing()
}, 600_000)
beforeEach(({ skip }) => skip(missing !== undefined, missing))
afterEach(() => expect(complaintsOf(cluster?.running.map(({ node }) => node) ?? [])).toEqual([]))
afterAll(() => cluster?.end())

function nodeOf(wanted: Version): RealNode {
  return cluster?.running.find(({ version }) => version === wanted)?.node as RealNode
}

/** A step with a new key. */
async function stepOf(owner: Version, rule: string, cost = 1): Promise<Step> {
  return { rule, key: await keyOwnedBy(nodeOf(owner), rule, `key-${keyCount++}`), cost }
}

async function post(at: Version, path: string, body: object, headers = {}): Promise<Reply> {
  const response = await unlessShed(() => sendJson(`${nodeOf(at).url}/v1/${path}`, body, headers))
  return (await response.json()) as Reply
}

/** The tokens that each step has left. A key must have the same number at both nodes. */
async function leftOf(...steps: readonly Step[]): Promise<(number | string)[]> {
  const left = steps.map(async (step) => {
    const old = await checkAt(nodeOf('old'), { ...step, cost: 0 })
    const { remaining } = await checkAt(nodeOf('new'), { ...step, cost: 0 })
    return old.remaining === remaining ? remaining : `${old.remaining} or ${remaining}`
  })
  return Promise.all(left)
}

/** The tokens in use under one limit of the rule, as the owner has counted them. */
async function levelOf(owner: Version, { rule, key }: Step, limitIndex: number): Promise<number> {
  const { limits } = await inspectionOf(nodeOf(owner), rule, key)
  return Math.round(limits[limitIndex]?.level ?? 0)
}

function clientOf(...versions: readonly Version[]) {
  const url = versions.map((version) => nodeOf(version).url)
  const client = createClient({ url, onFailure: 'open', deadlineMs: DEADLINE_MS })
  onTestFinished(() => client.close())
  return client
}

function expectAttempt(attempt: () => Promise<unknown>) {
  return expect.poll(attempt, POLL)
}

const VERSIONS = ['old', 'new'] as const
const PAIRS = VERSIONS.flatMap((one) => VERSIONS.map((other) => [one, other] as const))
const TRIPLES = VERSIONS.flatMap((one) => PAIRS.map((pair) => [one, ...pair] as const))

describe.each(TRIPLES)(
  'at the %s node, with requests of the %s owner and tokens of the %s one,',
  (at, first, second) => {
    const steps = async (): Promise<[Step, Step]> => {
      return [await stepOf(first, 'requests'), await stepOf(second, 'tokens', 60)]
    }

    test('a joint check takes all or nothing', async () => {
      await expectAttempt(async () => {
        const all = await steps()
        const answers = [await post(at, 'check', { all }), await post(at, 'check', { all })]
        return [...answers.map(({ allowed }) => allowed), ...(await leftOf(...all))]
      }).toEqual([true, false, 9, 40])
    })

    test('the other node settles a joint reservation, and it counts once', async () => {
      await expectAttempt(async () => {
        const all = await steps()
        const { reservation } = await post(at, 'reserve', { all })
        const settlement = { reservation, costs: { tokens: 25 } }
        return [
          await leftOf(...all),
          (await post(at === 'old' ? 'new' : 'old', 'settle', settlement)).again,
          (await post(at, 'settle', settlement)).again,
          await leftOf(...all),
        ]
      }).toEqual([[9, 40], false, true, [9, 75]])
    })

    test('a held reservation passes when tokens return, and counts once', async () => {
      await expectAttempt(async () => {
        const [requests] = await steps()
        const all = [requests, await stepOf(second, 'permit')]
        let { reservation } = await post(at, 'reserve', { all })
        const held = post(at, 'reserve', { all, maxWaitMs }, WAIT)
        await leftOf(...all)
        await post(at, 'settle', { reservation, costs: {} })
        reservation = (await held).reservation
        const during = await leftOf(...all)
        await post(at, 'settle', { reservation, costs: {} })
        return [during, await leftOf(...all)]
      }).toEqual([
        [8, 0],
        [8, 1],
      ])
    })
  },
)

describe.each(VERSIONS)('for a key of the %s node,', (owner) => {
  test.each(VERSIONS)('the %s node holds checks, and counts each once', async (at) => {
    await expectAttempt(async () => {
      const all = [await stepOf(owner, 'bucket'), await stepOf(owner, 'requests')]
      const held = [1, 2, 3].map(() => post(at, 'check', { all, maxWaitMs }, WAIT))
      const answers = await Promise.all(held)
      return [...answers.map(({ allowed }) => allowed), ...(await leftOf(all[1] as Step))]
    }).toEqual([true, true, true, 7])
  })

  test.each([
    ['new', 'old'],
    ['old', 'new'],
  ] as const)(
    'a reservation of the %s node is settled once, first by the %s one',
    async (from, to) => {
      await expectAttempt(async () => {
        const step = await stepOf(owner, 'tokens', 60)
        const { reservation } = await post(from, 'reserve', { ...step, maxWaitMs }, WAIT)
        const settle = async (at: Version) =>
          (await post(at, 'settle', { reservation, cost: 25 })).again
        return [await settle(to), await settle(from), ...(await leftOf(step))]
      }).toEqual([false, true, 75])
    },
  )

  // The limit per region has 50 tokens, and the other 100.
  test.each(PAIRS)(
    '30 tokens of the %s node, settled as 10 by the %s one, leave 40 in the region',
    async (from, to) => {
      await expectAttempt(async () => {
        const step = await stepOf(owner, 'regional', 30)
        const { reservation } = await post(from, 'reserve', step)
        const settle = async (at: Version) =>
          (await post(at, 'settle', { reservation, cost: 10 })).again
        const again = [await settle(to), await settle('old'), await settle('new')]
        return [...again, ...(await leftOf(step)), await levelOf(owner, step, 0)]
      }).toEqual([false, true, true, 40, 10])
    },
  )

  test.each(VERSIONS)('the %s node returns a permit beside a rate', async (at) => {
    await expectAttempt(async () => {
      const step = await stepOf(owner, 'jobs')
      const { reservation } = await post(at, 'reserve', step)
      const second = await post(at, 'reserve', step)
      await post(at, 'settle', { reservation, cost: 0 })
      return [second.allowed, await levelOf(owner, step, 0), await levelOf(owner, step, 1)]
    }).toEqual([false, 0, 1])
  })

  test.each(VERSIONS)(
    'a joint check that the %s node refuses returns a permit and its token',
    async (at) => {
      await expectAttempt(async () => {
        const [jobs, tokens] = [await stepOf(owner, 'jobs'), await stepOf(owner, 'tokens', 60)]
        await post(at, 'check', tokens)
        const { allowed } = await post(at, 'check', { all: [jobs, tokens] })
        return [allowed, await leftOf(jobs), await levelOf(owner, jobs, 1)]
      }).toEqual([false, [1], 0])
    },
  )

  test.each(['slot', 'reserve'] as const)('client.%s waits at the old node', async (method) => {
    const client: Client = clientOf('old')
    await expectAttempt(async () => {
      const step = await stepOf(owner, 'paced')
      const answers = await Promise.all([1, 2, 3].map(() => client[method]({ ...step, maxWaitMs })))
      const passed = answers.filter(({ allowed, failure }) => allowed && failure === undefined)
      return [passed.length, await levelOf(owner, step, 1)]
    }).toEqual([3, 3])
  })
})

describe('the client', () => {
  const steps = async () => [await stepOf('old', 'requests'), await stepOf('old', 'tokens', 60)]

  test.each([
    [{ costs: { tokens: 25 } }, [9, 75]],
    [{ cost: 0 }, [10, 100]],
  ])('reserves, and settles at both nodes with %j', async (used, left) => {
    const client = clientOf('old', 'new')
    await expectAttempt(async () => {
      const all = await steps()
      const { reservation } = await client.reserve({ all, maxWaitMs })
      // Settlements go to each node in turn.
      const settle = () => client.settle({ reservation, ...used })
      return [await settle(), await settle(), await leftOf(...all)]
    }).toMatchObject([{ again: false }, { again: true }, left])
  })
})
