import { setMaxListeners } from 'node:events'
import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { closeServer, sendDrainingError } from '../../../../src/protocols/http/draining.ts'
import { HEADER_FAMILIES, type HeaderFamily } from '../../../../src/rules/definition.ts'
import { PRIORITIES } from '../../../../src/rules/priority.ts'
import type { Check, Client } from '../../../../src/sdk/client/index.ts'
import { openStreams, Relay, turnsUntil } from '../../../support/http/check-streams.ts'
import { openClient, startServers } from '../../../support/http/test-servers.ts'
import { mainCases } from '../../../support/main-cases.ts'
import { PATIENCE_MS } from '../../../support/patience.ts'
import { usePatientTimers } from '../../../support/patient-clock.ts'
import { makeLate } from '../../../support/processes/late-nodes.ts'
import { isSearch } from '../../../support/property-runs.ts'

// Two equal sets of nodes get the same checks. One gets them as a group on streams. The other gets each
// check from a new client, as an HTTP request. Each check has its own key, so their order has no effect.

const limits = [{ rate: '3/m' }]
const RULES = {
  version: 1,
  tiers: { free: { limits }, paid: { limits: [{ rate: '9/m' }] } },
  rules: [
    { name: 'per-user', limits },
    { name: 'two', limits: [{ rate: '5/10s' }, { rate: '30/h', burst: 4 }] },
    { name: 'tiered', tier: '{descriptor.plan}', tier_default: 'free' },
    { name: 'individual', limits, limits_from_request: true },
    { name: 'adaptive', limits, adapt: { down_to: '40%', when: { errors: '5%' } } },
    { name: 'shaped', limits: [{ rate: '3/m', algorithm: 'leaky-bucket' }] },
    { name: 'shadow', limits, mode: 'shadow' },
    { name: 'reports', limits, priority: 'low' },
    { name: 'legacy', limits, headers: 'legacy' },
    { name: 'blocked', limits: [{ rate: '0/s' }] },
  ],
}

const MISTAKES = [
  { rule: 'unknown' },
  { key: '' },
  { key: 7 },
  { key: 'é'.repeat(200) },
  { cost: -1 },
  { cost: 1_000 },
  { limits: [{ rate: 'often' }] },
  { descriptors: 'paid' },
  { all: [] },
]

const sometimes = <Value>(value: fc.Arbitrary<Value>) =>
  fc.oneof({ arbitrary: fc.constant(undefined), weight: 4 }, { arbitrary: value, weight: 1 })
const anyRule = fc.constantFrom(...RULES.rules.map(({ name }) => name))
const anyCall = fc.record({
  rule: anyRule,
  key: fc.constantFrom<string>('ann', 'Zoë', '鍵🔑', 'a"\\\n\u2028', '\ud800'),
  cost: fc.constantFrom(undefined, 0, 1, 2),
  plan: fc.constantFrom('free', 'paid'),
  secondRule: sometimes(anyRule),
  mistake: sometimes(fc.constantFrom(...MISTAKES)),
  priority: fc.constantFrom(undefined, ...PRIORITIES),
  isForwarded: fc.boolean(),
  isSpent: fc.boolean(),
  isAborted: fc.boolean(),
})
const anyCase = fc.record({
  calls: fc.array(anyCall, { minLength: 1, maxLength: 40, size: 'max' }),
  family: fc.constantFrom(...HEADER_FAMILIES),
  nodeCount: fc.constantFrom(1, 2),
  onFailure: fc.constantFrom('open', 'closed'),
})
type Call = typeof anyCall extends fc.Arbitrary<infer Value> ? Value : never
type TestNode = Awaited<ReturnType<typeof startNode>>

function checkOf({ rule, key, cost, plan, secondRule, mistake }: Call): Check {
  const own = rule === 'individual' && plan === 'paid' ? [{ rate: '7/m' }] : undefined
  const step = { rule, key, cost, descriptors: { plan }, limits: own }
  const check = secondRule ? { all: [step, { rule: secondRule, key: `second ${key}` }] } : step
  return { ...check, ...mistake } as Check
}

async function startNode(headers: HeaderFamily, calls: readonly Call[]) {
  const servers = await startServers({ rules: RULES, headers })
  const { node, dependencies } = servers
  node.nowMs += 1_000
  dependencies.adaptiveLimits.tick(node.nowMs)
  for (const { rule, key, isSpent, isForwarded } of calls) {
    if (isSpent) await node.check({ rule, key, cost: 3 })
    if (isForwarded) node.remote.add(key)
  }
  const { mock } = vi.spyOn(node.checks, 'check')
  /** The checks that wait for their owner. */
  const waiting = () => mock.settledResults.filter(({ type }) => type === 'incomplete').length
  return { ...servers, relay: await Relay.start(servers.url), waiting }
}

/** What happens to the first node. The second one stays healthy. */
interface Fault {
  /** In the turn in which the checks are made. */
  atStart?(node: TestNode, isStream: boolean): void
  /** When own keys are answered, and the others wait for their owner. */
  inTheMiddle?(node: TestNode, abort: () => void): void
  /** Whether owners never answer the first node. */
  readonly isOwnerSilent?: boolean
  readonly deadlineMs?: number
  /** Some check must end like this, or the fault has had no effect. */
  readonly effect: string
}

const FAULTS: Record<string, Fault> = {
  'no fault': { effect: 'over_limit' },
  'a killed node': {
    inTheMiddle: ({ relay }) => relay.kill(),
    isOwnerSilent: true,
    effect: 'unreachable',
  },
  'a paused node': { atStart: ({ relay }) => relay.pause(), deadlineMs: 400, effect: 'deadline' },
  'a deadline': { isOwnerSilent: true, deadlineMs: 400, effect: 'deadline' },
  'an overloaded node': { atStart: ({ shedding }) => makeLate(shedding), effect: 'in time' },
  'a draining node': { atStart: ({ draining }) => draining.begin(), effect: 'over_limit' },
  'a closing node': {
    // A closing node accepts no new client, so the single requests get only its request handler.
    atStart({ data }, isStream) {
      if (isStream) void closeServer(data)
      else data.server.removeAllListeners('request').on('request', sendDrainingError)
    },
    effect: 'shutting down',
  },
  'an abort': { inTheMiddle: (_, abort) => abort(), effect: 'AbortError' },
}

async function resultsOf(
  calls: readonly Call[],
  clientOf: (index: number) => Client,
  [first, second]: readonly [TestNode, TestNode?],
  fault: Fault,
  isStream: boolean,
): Promise<unknown[]> {
  const controller = new AbortController()
  setMaxListeners(calls.length, controller.signal)
  const waitingBefore = first.waiting()
  let open = calls.length
  const results = calls.map(async (call, index) => {
    const options = {
      ...(call.priority && { priority: call.priority }),
      ...(call.isAborted && { signal: controller.signal }),
    }
    try {
      const answer = await clientOf(index).check(checkOf(call), options)
      // The pause after a failure depends on the client's other failures.
      return answer.failure === undefined ? answer : { ...answer, retryAfterMs: 0 }
    } catch (error) {
      return { ...(error as object), error: `${error}` }
    } finally {
      open -= 1
    }
  })
  fault.atStart?.(first, isStream)
  await turnsUntil(() => {
    second?.node.deliver()
    return open === 0 || open === first.waiting() - waitingBefore
  })
  fault.inTheMiddle?.(first, () => controller.abort())
  await turnsUntil(() => {
    if (!fault.isOwnerSilent) first.node.deliver()
    second?.node.deliver()
    return open === 0
  })
  first.node.deliver()
  return Promise.all(results)
}

test.each(mainCases(2, Object.entries(FAULTS)))(
  'with %s, each check of a group ends as it does alone',
  async (name, fault) => {
    if (fault.deadlineMs !== undefined) usePatientTimers()
    let seen = ''
    const property = fc.property(anyCase, async ({ family, nodeCount, ...given }) => {
      const calls = given.calls.map((call, index) => ({ ...call, key: `${call.key} ${index}` }))
      const options = { onFailure: given.onFailure, deadlineMs: fault.deadlineMs ?? PATIENCE_MS }
      const startNodes = () =>
        Promise.all(Array.from({ length: nodeCount }, () => startNode(family, calls))) as Promise<
          [TestNode, ...TestNode[]]
        >

      const grouped = await startNodes()
      const relays = grouped.map(({ relay }) => relay)
      const client = openClient(urlsOf(grouped), options)
      await openStreams(client, ...relays)
      if (name === 'a closing node') await keepStreamBusy(client, grouped)
      const inGroup = await resultsOf(calls, () => client, pairOf(grouped), fault, true)
      // The client asks its nodes in turn.
      const share = Math.ceil(calls.length / nodeCount)
      expect(grouped[0].relay.lineSizes).toEqual([share])
      expect(relays.map((relay) => relay.count('POST /v1/check'))).toEqual(relays.map(() => 0))

      const single = await startNodes()
      const clientOf = (index: number) =>
        openClient(index % 2 === 0 ? urlsOf(single) : urlsOf(single).reverse(), options)
      const alone = await resultsOf(calls, clientOf, pairOf(single), fault, false)
      expect(single.flatMap(({ relay }) => relay.lineSizes)).toEqual([])

      expect(inGroup).toStrictEqual(alone)
      expect(grouped.flatMap(({ internalErrors }) => internalErrors)).toEqual([])
      seen += JSON.stringify(inGroup)
    })
    await fc.assert(property, {
      numRuns: isSearch ? 20 : 6,
      examples: [[EVERY_RULE]],
      endOnFailure: true,
    })
    expect(seen).toContain(fault.effect)
    if (name === 'no fault') for (const part of EXPECTED_PARTS) expect(seen).toContain(part)
  },
)

const EXPECTED_PARTS = ['"adapt":', '"steps":', '"owner":"n2"', 'x-ratelimit', 'invalid_request']

/** Has every rule and every mistake, so that each fault has an effect with any seed. */
const EVERY_RULE = {
  family: 'draft-11',
  nodeCount: 1,
  onFailure: 'open',
  calls: [0, 1, 2, 3].flatMap((kind) =>
    RULES.rules.map(({ name }, index) => ({
      rule: name,
      key: 'ann',
      cost: 1,
      plan: 'paid',
      secondRule: kind === 2 ? 'two' : undefined,
      mistake: kind === 3 ? MISTAKES[index] : undefined,
      priority: undefined,
      isForwarded: kind === 1,
      isSpent: kind === 0,
      isAborted: index % 2 === 0,
    })),
  ),
} as typeof anyCase extends fc.Arbitrary<infer Value> ? Value : never

function urlsOf(nodes: readonly TestNode[]): string[] {
  return nodes.map(({ relay }) => relay.url)
}

function pairOf([first, second]: readonly [TestNode, ...TestNode[]]): [TestNode, TestNode?] {
  return second === undefined ? [first] : [first, second]
}

/** A closing node ends a stream without waiting checks at once, so it would send no 503 on it. */
async function keepStreamBusy(client: Client, nodes: readonly TestNode[]): Promise<void> {
  const [first, second] = nodes as [TestNode, TestNode?]
  first.node.remote.add('busy')
  void client.check({ rule: 'per-user', key: 'busy' })
  if (second !== undefined) await client.check({ rule: 'per-user', key: 'other' })
  await turnsUntil(() => first.waiting() === 1)
  first.relay.sent = ''
}
