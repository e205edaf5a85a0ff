import { pino } from 'pino'
import { expect, test, vi } from 'vitest'
import type { RuleAnswer, RuleCheck } from '../../../src/rules/evaluation/rule-answer.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { factsFromDescriptors } from '../../../src/rules/matching/request-facts.ts'
import { TierCaseWarning } from '../../../src/runtime/checks/tier-case-warning.ts'
import { DisklessCluster } from '../../support/backups/diskless-cluster.ts'
import { MemoryNode } from '../../support/in-process/memory-node.ts'

const TIERED = { key: '{descriptor.id}', tier: '{descriptor.plan}', tier_default: 'free' }
const RULES = {
  version: 1,
  tiers: { free: { limits: [{ rate: '5/d' }] }, pro: { limits: [{ rate: '50/d' }] } },
  rules: [
    { name: 'api', ...TIERED },
    { name: 'other', limits: [{ rate: '1/d' }] },
  ],
}
const WARNING = { event: 'tier_case_differs', rule: 'api', plan: 'PRO', tier: 'pro' }

function recordedLog() {
  const lines: object[] = []
  const log = pino({}, { write: (line) => void lines.push(JSON.parse(line)) })
  return { lines, log }
}

function start() {
  const { lines, log } = recordedLog()
  return { lines, node: new MemoryNode(parseRulesValue(RULES), { log }) }
}

const withPlan = (plan?: string) => ({ rule: 'api', key: 'a', descriptor: () => plan })

test.each([
  ['a check', withPlan('PRO')],
  ['a step', { all: [{ rule: 'other', key: 'a' }, withPlan('PRO')] }],
  ['a request', { facts: factsFromDescriptors(() => 'PRO') }],
])('a node warns once if the plan of %s differs from a tier only in case', (_, input) => {
  const { node, lines } = start()
  node.checks.checkAll([input, input])
  expect(lines).toMatchObject([WARNING])
})

test('other plans cause no warning', () => {
  const { node, lines } = start()
  node.checks.checkAll(['pro', 'free', 'FREE', 'trial', undefined].map(withPlan))
  expect(lines).toEqual([])
})

async function startTicking() {
  const { lines, log } = recordedLog()
  const cluster = await DisklessCluster.start(1, { rules: RULES })
  const { driver, checks } = cluster.first
  const warning = new TierCaseWarning(driver, log)
  const answer = (await checks.check(withPlan('free'))) as RuleAnswer
  return { cluster, lines, observe: (check: RuleCheck) => warning.observe(check, answer) }
}

test('the warning is repeated after ten minutes', async () => {
  const { cluster, lines, observe } = await startTicking()
  const counts = []
  for (const ms of [0, 580_000, 20_000]) {
    await cluster.skip(ms)
    observe(withPlan('PRO'))
    counts.push(lines.length)
  }
  expect(counts).toEqual([1, 1, 2])
})

test('only a few checks of each tick are examined', async () => {
  const { cluster, lines, observe } = await startTicking()
  const descriptor = vi.fn(() => 'free')
  for (let sent = 0; sent < 1_000; sent++) observe({ rule: 'api', key: 'a', descriptor })
  expect(descriptor).toHaveBeenCalledTimes(16)
  await cluster.pause(1_000)
  observe(withPlan('PRO'))
  expect(lines).toMatchObject([WARNING])
})
