import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { DryRun } from '../../src/cli/dry-run/dry-run.ts'
import { LimitEditor } from '../../src/control/managed/limit-editor.ts'
import type { ManagedLimits } from '../../src/control/managed/managed-limits.ts'
import { RolloutEditor } from '../../src/control/rollouts/rollout-editor.ts'
import { explain } from '../../src/insight/keys/explanation.ts'
import { TopKeys } from '../../src/insight/keys/top/top-keys.ts'
import type { Descriptor } from '../../src/protocols/envoy/protocol.ts'
import type { CheckObserver } from '../../src/rules/evaluation/check-observer.ts'
import type { RuleAnswer } from '../../src/rules/evaluation/rule-answer.ts'
import { parseRulesValue } from '../../src/rules/loading/load.ts'
import { factsFromDescriptors } from '../../src/rules/matching/request-facts.ts'
import { MemoryNode } from '../support/in-process/memory-node.ts'
import { memoryLimits, memoryRollouts } from '../support/limits/memory-limits.ts'
import { RedisClient } from '../support/redis/redis-client.ts'
import { startRedisServer } from '../support/redis/redis-servers.ts'

// Which limit does a key have? Each protocol, and each command, must give the same answer.

const OPS = { author: 'ops' }
const per = (count: number) => [{ rate: `${count}/m` }]

interface Question {
  readonly key: string
  readonly plan: string
  readonly limits?: ReturnType<typeof per> | undefined
}

interface Source {
  /** In the rules file. */
  readonly rule?: object
  readonly file?: object
  readonly question?: Partial<Question>
  /** Changes limits while the node runs. */
  change?(node: MemoryNode): Promise<unknown>
  readonly limit: number
  readonly isRollout?: true
  /** It sets the limit of this key only, so it also replaces one in a request. */
  readonly isOfKey?: true
  /** `weir rules replay` knows it. */
  readonly isInFile?: true
}

const TIERS = {
  tier: '{descriptor.plan}',
  tier_default: 'free',
  tiers_count: 'apart',
  limits: undefined,
}

const limitsByNode = new WeakMap<MemoryNode, ManagedLimits>()

function limitsOf(node: MemoryNode): ManagedLimits {
  const limits = limitsByNode.get(node) ?? memoryLimits(node)
  limitsByNode.set(node, limits)
  return limits
}

function set(value: object): Required<Source>['change'] {
  return (node) => new LimitEditor(limitsOf(node)).set(value as never, OPS)
}

function startRollout(node: MemoryNode, limits: ReturnType<typeof per>): Promise<unknown> {
  const managed = limitsOf(node)
  const editor = new RolloutEditor(managed, memoryRollouts(node, managed))
  return editor.start({ rule: 'r', limits, observe: '1m' }, OPS)
}

const SOURCES: Readonly<Record<string, Source>> = {
  'the rule': { limit: 10, isInFile: true },
  'a tier': { rule: TIERS, question: { plan: 'pro' }, limit: 20, isInFile: true },
  'an override': {
    file: { overrides: [{ rule: 'r', key: 'k', limits: per(30) }] },
    limit: 30,
    isInFile: true,
    isOfKey: true,
  },
  'the key, at run time': {
    change: set({ rule: 'r', key: 'k', limits: per(40) }),
    limit: 40,
    isOfKey: true,
  },
  'the rule, at run time': { change: set({ rule: 'r', limits: per(50) }), limit: 50 },
  'the tier, at run time': {
    rule: TIERS,
    question: { plan: 'pro' },
    change: set({ tier: 'pro', limits: per(60) }),
    limit: 60,
  },
  'a rollout': {
    change: (node) => startRollout(node, per(70)),
    isRollout: true,
    limit: 70,
  },
  'the request': { question: { limits: per(80) }, limit: 80 },
}

interface Answered {
  readonly limit: number
  readonly remaining: number
}

interface Protocol {
  readonly match?: object
  /** Each question contains these limits. */
  readonly limits?: ReturnType<typeof per>
  ask(node: MemoryNode, question: Question, cost?: number): Promise<Answered>
}

const answered = async (answer: ReturnType<MemoryNode['checkRequest']>): Promise<Answered> => {
  const { limit, remaining } = (await answer) as RuleAnswer
  return { limit, remaining }
}

const checkOf = ({ key, plan, limits }: Question, cost = 0) => {
  return { rule: 'r', key, cost, limits, descriptor: () => plan }
}

const PROTOCOLS: Readonly<Record<string, Protocol>> = {
  'a check': {
    ask: (node, question, cost) => answered(node.check(checkOf(question, cost))),
  },
  'a request': {
    match: { match: { path: '/a' }, key: '{descriptor.user}' },
    ask(node, { key, plan, limits }, cost = 0) {
      const facts = factsFromDescriptors((name) => (name === 'user' ? key : plan))
      return answered(node.checkRequest({ ...facts, path: '/a', limits }, cost))
    },
  },
  'a call of Envoy': {
    match: { match: { descriptor: { user: '*' } }, key: '{descriptor.user}' },
    async ask(node, { key, plan, limits }, cost = 0) {
      const gateway = node.envoyLimits()
      const entries = Object.entries({ user: key, plan }).map(([name, value]) => {
        return { key: name, value }
      })
      const requestsPerUnit = Number.parseInt(limits?.[0]?.rate ?? '', 10)
      const own = { requestsPerUnit, unit: 'MINUTE' } as const
      const descriptor: Descriptor = limits === undefined ? { entries } : { entries, limit: own }
      const call = { domain: 'd', hitsAddend: cost, descriptors: [descriptor] }
      const answer = await gateway.shouldRateLimit(call)
      if ('error' in answer) throw new Error(answer.message)
      const [status] = answer.statuses
      const limit = status?.currentLimit?.requestsPerUnit ?? 0
      return { limit, remaining: status?.limitRemaining ?? 0 }
    },
  },
  'a command of Redis': {
    limits: per(80),
    async ask(node, { key }, cost = 0) {
      const { server, url } = await startRedisServer(node)
      const client = await RedisClient.open(url)
      const reply = await client.send(`CL.THROTTLE ${key} 79 80 60 ${cost}`)
      client.socket.destroy()
      await server.close()
      const [, limit, remaining] = reply as number[]
      return { limit: limit as number, remaining: remaining as number }
    },
  },
}

async function start(
  source: Source,
  { match }: Protocol,
  observer?: CheckObserver,
): Promise<MemoryNode> {
  const rule = { name: 'r', limits: per(10), limits_from_request: true, ...match, ...source.rule }
  const tiers = { free: { limits: per(15) }, pro: { limits: per(20) } }
  const value = JSON.parse(JSON.stringify({ rules: [rule], tiers, ...source.file }))
  const node = new MemoryNode(parseRulesValue(value), observer && { observer })
  node.replica.tick(node.nowMs)
  await source.change?.(node)
  return node
}

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
})
afterEach(() => {
  vi.useRealTimers()
})

/** A question about a key to which the source applies, and the limit that it gets. */
async function questionFor(source: Source, protocol: Protocol, node: MemoryNode) {
  const question = { key: 'k', plan: 'free', limits: protocol.limits, ...source.question }
  if (protocol.limits !== undefined && source.isOfKey === undefined) return { question, limit: 80 }
  if (source.isRollout) question.key = await selectedKey(protocol, node, question, source.limit)
  return { question, limit: source.limit }
}

/** A rollout selects one key of ten. */
async function selectedKey(
  protocol: Protocol,
  node: MemoryNode,
  question: Question,
  limit: number,
): Promise<string> {
  for (let n = 0; n < 200; n++) {
    const key = `k-${n}`
    if ((await protocol.ask(node, { ...question, key })).limit === limit) return key
  }
  throw new Error(`no key has the limit ${limit}`)
}

describe.each(Object.entries(PROTOCOLS))('%s, with the limit of', (_, protocol) => {
  describe.each(Object.entries(SOURCES))('%s,', (_name, source) => {
    test('gets this limit, and weir explain names it', async () => {
      const node = await start(source, protocol)
      const { question, limit } = await questionFor(source, protocol, node)
      expect((await protocol.ask(node, question)).limit).toBe(limit)
      const answer = node.check(checkOf(question)) as RuleAnswer
      const { rules } = explain(node.status, { key: question.key }, answer)
      expect(rules[0]?.limits[0]?.limit).toContain(`${limit}/m`)
    })

    test('has all tokens again after a reset', async () => {
      const node = await start(source, protocol)
      const { question, limit } = await questionFor(source, protocol, node)
      await protocol.ask(node, question, 7)
      await node.adjust('reset', checkOf(question, 1))
      expect(await protocol.ask(node, question, 5)).toEqual({ limit, remaining: limit - 5 })
    })

    test('gets the limit that is then set for the key', async () => {
      const node = await start(source, protocol)
      const { question } = await questionFor(source, protocol, node)
      await set({ rule: 'r', key: question.key, limits: per(90) })(node)
      expect((await protocol.ask(node, question)).limit).toBe(90)
    })

    test('is in weir top under the name of its rule', async () => {
      const topKeys = new TopKeys(() => 0)
      const node = await start(source, protocol, {
        observe: (answer, { key = '' }, cost = 1) =>
          topKeys.add(answer.matched?.key ?? key, Number(cost), answer),
      })
      topKeys.catchUp = () => node.metrics.checks.catchUp()
      const { question } = await questionFor(source, protocol, node)
      await protocol.ask(node, question, 3)
      expect(topKeys.keysOf('r')).toContain(question.key)
    })
  })
})

describe.each(Object.entries(SOURCES))('a rollout, with the limit of %s,', (_, source) => {
  test('changes it only if it is that of the rule', async () => {
    const protocol = PROTOCOLS['a check'] as Protocol
    const node = await start(source, protocol)
    const { question, limit } = await questionFor(source, protocol, node)
    const edited = await startRollout(node, per(95))
    if (source.isRollout) return expect(edited).toMatchObject({ code: 'rollout_running' })
    const keys = source.isOfKey ? ['k'] : Array.from({ length: 200 }, (_, n) => `k-${n}`)
    const limits = keys.map((key) => node.check(checkOf({ ...question, key })) as RuleAnswer)
    const isReplaced = source.isOfKey === undefined && question.limits === undefined
    const expected = isReplaced ? [limit, 95] : [limit]
    expect(new Set(limits.map((answer) => answer.limit))).toEqual(new Set(expected))
  })
})

describe.each(Object.entries(SOURCES).filter(([, { isInFile }]) => isInFile))(
  'weir rules replay, with the limit of %s,',
  (_, source) => {
    test('refuses what exceeds it', async () => {
      const protocol = PROTOCOLS['a request'] as Protocol
      const { book } = await start(source, protocol)
      const dryRun = new DryRun(book, 0, 10)
      const plan = source.question?.plan ?? 'free'
      const facts = factsFromDescriptors((name) => (name === 'user' ? 'k' : plan))
      const results = Array.from({ length: 100 }, () => {
        return dryRun.checkRequest({ ...facts, path: '/a' }, 0).allowed
      })
      expect(results.indexOf(false)).toBe(source.limit)
    })
  },
)
