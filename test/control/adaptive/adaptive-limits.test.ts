import { expect, test } from 'vitest'
import { Placement } from '../../../cluster/ring/placement.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { AdaptiveLimits } from '../../../src/control/adaptive/adaptive-limits.ts'
import type { Members } from '../../../src/control/adaptive/controller/rule-controller.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import type { Query } from '../../../src/runtime/cluster/cluster-queries.ts'
import { Timeline } from '../../../src/telemetry/timeline/timeline.ts'
import { describe as describeEvent } from '../../../src/telemetry/timeline/timeline-event.ts'

const id = 'n1' as NodeId
const adapt = { down_to: '30%', when: { latency_p95: '500ms' } }
const book = parseRulesValue([{ name: 'demo', limits: [{ rate: '100/s' }], adapt }])

test('the timeline shows when a limit was lowered, why, and when it returned', async () => {
  let nowMs = 1_700_000_000_000
  let answer = (_: unknown): unknown => undefined
  const percents = new Set<number | undefined>()
  const timeline = new Timeline()
  const limits = new AdaptiveLimits({
    membership: {
      self: { id },
      placement: new Placement([id]),
      unreachable: () => new Map(),
    } as unknown as Members,
    queries: {
      answer(query, reporter) {
        answer = (question) => (query.isQuestion(question) ? reporter(question) : undefined)
      },
      async ask<Report>({ isReport }: Query<unknown, Report>, question: unknown) {
        const value: unknown = JSON.parse(JSON.stringify(answer(question)))
        return { reports: isReport(value) ? [{ id, node: id, value }] : [], missing: [] }
      },
    },
    timeline,
    book: () => book,
    nowMs: () => nowMs,
    apply: (adaptations) => percents.add(adaptations.get('demo')?.percent),
  })
  for (let second = 0; second < 90; second++) {
    if (second < 15) limits.report({ rule: 'demo', requests: [{ latencyMs: 900, count: 100 }] })
    limits.tick(nowMs)
    await new Promise((resolve) => setImmediate(resolve))
    timeline.endPassed(nowMs)
    nowMs += 1_000
  }
  expect(percents).toContain(30)
  expect(timeline.events.map(describeEvent)).toEqual([
    expect.stringMatching(
      /^demo adapts: \d+ % of the limit since \d\d:\d\d UTC: p95 is 900 ms, wanted 500 ms$/,
    ),
    'demo has its full limit again',
  ])
})
