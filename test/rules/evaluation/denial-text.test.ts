import { readFileSync } from 'node:fs'
import { expect, onTestFinished, test, vi } from 'vitest'
import { denialText } from '../../../src/rules/evaluation/denial-text.ts'
import type { AnswerReason } from '../../../src/rules/evaluation/rule-answer.ts'
import { createClient, rateLimit } from '../../../src/sdk/fetch/index.ts'
import { outputOf } from '../../cli/command-output.ts'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'
import { PATIENCE_MS } from '../../support/patience.ts'

const CASES: { reason: AnswerReason; policies: string; waitMs: number; text: string }[] =
  JSON.parse(readFileSync(new URL('../../clients/denial-texts.json', import.meta.url), 'utf8'))
const nodes = nodesToClose()

test.each(CASES)('a client reads: $text', ({ reason, policies, waitMs, text }) => {
  const headers = { 'ratelimit-policy': policies }
  expect(denialText({ reason, policy: 'api/2', headers, retryAfterMs: waitMs, nowMs: 0 })).toBe(
    text,
  )
})

test('a node and a middleware name the quota and the date of its renewal', async () => {
  const nowMs = () => Date.parse('2027-02-12T10:19:08Z')
  const limits = [{ rate: '5000/s' }, { rate: '1000/month', timezone: 'Europe/Berlin' }]
  const rules = { rules: [{ name: 'api', limits }] }
  const node = await nodes.create({ rules, clock: { nowMs } })
  await node.check({ rule: 'api', key: 'acme', cost: 1_000 })
  const url = await node.listen('127.0.0.1:0')
  const detail = 'The limit of 1,000 per month is used up until 2027-02-28 23:00 UTC.'
  const gate = await outputOf('gate', '--rule', 'api', '--key', 'acme', '--url', url, '-o', 'json')
  expect(gate.join()).toContain(detail)

  const clock = vi.spyOn(Date, 'now').mockImplementation(nowMs)
  onTestFinished(() => clock.mockRestore())
  const client = createClient({ url, onFailure: 'closed', deadlineMs: PATIENCE_MS })
  const limit = rateLimit({ client, rule: 'api', key: () => 'acme' })
  const response = await limit(new Request(url), () => new Response())
  expect(await response.json()).toMatchObject({
    detail: detail.replace(' per month', ''),
    'violated-policies': ['api/2'],
  })
})

test.each(['10/31d', '10/25h', '10/366d'])('%s is not taken for a calendar', async (rate) => {
  const rules = { rules: [{ name: 'api', limits: [{ rate }] }] }
  const node = await nodes.create({ rules })
  await node.check({ rule: 'api', key: 'acme', cost: 10 })
  const url = await node.listen('127.0.0.1:0')
  const gate = await outputOf('gate', '--rule', 'api', '--key', 'acme', '--url', url, '-o', 'json')
  expect(gate.join()).toContain('The limit of 10 is used up until')
})
