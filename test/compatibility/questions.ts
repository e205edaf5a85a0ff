import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { backupOf, restore } from './backup-requests.ts'
import { startTestNode, type TestNode, watchLinks } from './frozen.ts'
import { CUSTOMER, FIRST_MS, LIMIT_BESIDE_TIER, SENT_LIMITS } from './scenario.ts'

/** What a node has asked another one, and what that has reported. */
export type Exchange = readonly [subject: string, question: unknown, report: unknown]

/** Each makes a node ask the others. */
const URLS = [
  '/api/v1/adaptive-limits',
  '/api/v1/comparison?rule=hourly',
  '/api/v1/events?since=1h',
  '/api/v1/overview?seconds=5',
  '/api/v1/quotas?rule=hourly&key=alice',
  '/api/v1/debug?rule=billed&key=acme',
  '/api/v1/debug?rule=per-plan&key=alice',
  '/api/v1/refusals?rule=hourly',
  '/api/v1/status',
  '/api/v1/top?rule=hourly',
  '/api/v1/usage?rule=hourly&key=alice',
  '/api/v1/usage/peaks?rule=hourly',
  '/api/v1/debug?rule=hourly&key=alice',
  '/api/v1/debug?rule=worldwide&key=alice',
]

/** The clocks start shortly before the end of a minute, because usage is stored then. */
const START_MS = FIRST_MS - 8_000
const PAUSE_MS = 300

/**
 * Runs two nodes in two regions, and makes requests of operators at both. Returns their exchanges,
 * when `isEnough` accepts them or after `forMs`.
 */
export async function recordQuestions(
  rules: string,
  forMs: number,
  isEnough: (exchanges: readonly Exchange[]) => boolean = () => false,
): Promise<readonly Exchange[]> {
  const questions = new Map<string, readonly [string, unknown]>()
  /** By their facts, so that each form occurs once. */
  const exchanges = new Map<string, Exchange>()
  const stopWatching = await watchLinks((from, to, message) => {
    if (message.type === 'question') {
      questions.set(`${from} ${message.id}`, [message.subject, JSON.parse(message.body)])
    }
    if (message.type !== 'report') return
    const question = questions.get(`${to} ${message.id}`)
    if (question === undefined) return
    const exchange: Exchange = [...question, JSON.parse(message.body)]
    exchanges.set(factsOf([exchange]).join(), exchange)
  })
  const folder = await mkdtemp(join(tmpdir(), 'weir-questions-'))
  const nodes: TestNode[] = []
  const offsetMs = START_MS - Date.now()
  const clock = { nowMs: () => Date.now() + offsetMs }
  let keyCount = 0
  try {
    for (const region of ['eu', 'us']) {
      const cluster = { region, listen: ['127.0.0.1:0'], seeds: nodes[0]?.peerAddresses ?? [] }
      const options = { rules, clock, keysMax: 10_000, logKeys: 'text', cluster } as const
      nodes.push(
        await startTestNode({ ...options, name: region, usageFolder: join(folder, region) }),
      )
    }
    while (clock.nowMs() < START_MS + forMs && !isEnough([...exchanges.values()])) {
      for (const node of nodes) await use(node)
      for (const node of nodes) await moveCounts(node, `key-${keyCount++}`)
      await settleElsewhere(nodes)
      await setTimeout(PAUSE_MS)
    }
    return [...exchanges.values()]
  } finally {
    stopWatching()
    await Promise.all(nodes.map((node) => node.close()))
    await rm(folder, { recursive: true })
  }
}

async function use(node: TestNode): Promise<void> {
  const post = (url: string, payload: object) => node.admin.inject({ method: 'POST', url, payload })
  await node.check({ rule: 'worldwide', key: 'alice', cost: 1 })
  await node.check({ rule: 'hourly', key: 'alice', cost: 20 })
  await node.check({ ...CUSTOMER, cost: 1 })
  await node.check({ rule: 'per-plan', key: 'alice', cost: 1, limits: SENT_LIMITS })
  await post('/api/v1/adaptive-limits', { rule: 'shop', order: 'freeze', for: '30m' })
  await post('/api/v1/cluster/forget', { node: 'gone' })
  // This key has no counts, so the node looks for similar ones.
  await post('/v1/reset', { rule: 'hourly', key: 'lic' })
  await post('/v1/reset', { rule: 'regional', key: 'alice' })
  for (const url of URLS) await node.admin.inject(url)
  // This check is held, because earlier ones have taken all permits.
  await node.check({ rule: 'jobs', key: 'alice', cost: 5, wait: true, maxWaitMs: PAUSE_MS })
}

/** The use of a new key follows it to limits of its own. Then all counts go into a backup, and back. */
async function moveCounts(node: TestNode, key: string): Promise<void> {
  const payload = { ...LIMIT_BESIDE_TIER, key }
  await node.check({ rule: payload.rule, key, cost: 1 })
  await node.admin.inject({ method: 'POST', url: '/api/v1/rate-limits', payload })
  await node.check({ rule: payload.rule, key, cost: 1 })
  await restore(node, await backupOf(node))
}

/** The second region sends the correction to the first one. */
async function settleElsewhere([first, second]: readonly TestNode[]): Promise<void> {
  const reserved = await first?.reserve({ rule: 'nested', key: 'alice', cost: 2 })
  if (reserved?.type === 'reserved' && reserved.id !== undefined)
    await second?.settle(reserved.id, 0)
}

/** The type of each value, by its place: for example, `usage: question.rule is a string`. */
export function factsOf(exchanges: readonly Exchange[]): string[] {
  const facts = exchanges.flatMap(([subject, question, report]) => [
    ...typesIn(question, `${subject}: question`),
    ...typesIn(report, `${subject}: report`),
  ])
  return [...new Set(facts)].sort()
}

function typesIn(value: unknown, place: string): string[] {
  if (value === null) return [`${place} is null`]
  if (typeof value !== 'object') return [`${place} is a ${typeof value}`]
  if (Array.isArray(value)) {
    return [`${place} is a list`, ...value.flatMap((item) => typesIn(item, `${place}[]`))]
  }
  return Object.entries(value).flatMap(([name, item]) => typesIn(item, `${place}.${name}`))
}
