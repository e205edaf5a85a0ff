import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { IDLE_TICK_MS } from '../../../cluster/timing.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { MemoryNode } from '../../support/in-process/memory-node.ts'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'
import { metricOf } from '../../support/telemetry/metric-values.ts'

const RULES = [{ name: 'api', cost: 2, limits: [{ rate: '1000/d' }] }]
const ANN = { rule: 'api', key: 'ann' }

const nodes = nodesToClose()

/** A node without ticks. `seen` has the cost of each check that its observer has got. */
function start() {
  const seen: unknown[] = []
  const node = new MemoryNode(parseRulesValue(RULES), {
    observer: { observe: (_answer, _check, cost) => seen.push(cost) },
  })
  node.driver.core.tick(node.nowMs)
  const admit = (checks: number) => {
    for (let count = 0; count < checks; count++)
      expect(node.check(ANN)).toMatchObject({ allowed: true, consistency: 'exact' })
  }
  return { node, seen, admit }
}

describe('ordinary admissions', () => {
  test('wait until there are 128 of them', () => {
    const { seen, admit } = start()
    admit(127)
    expect(seen).toHaveLength(0)
    admit(2)
    expect(seen).toHaveLength(128)
  })

  test('are recorded at the next tick, before its listeners', () => {
    vi.useFakeTimers()
    onTestFinished(() => void vi.useRealTimers())
    const { node, seen, admit } = start()
    const seenAtTicks: number[] = []
    node.driver.onTick(() => seenAtTicks.push(seen.length))
    node.driver.start()
    admit(3)
    vi.advanceTimersByTime(IDLE_TICK_MS)
    node.driver.stop()
    expect(seenAtTicks[0]).toBe(3)
  })

  test('are recorded by the rules that have admitted them', () => {
    const { node, seen, admit } = start()
    admit(1)
    node.driver.changeRules(parseRulesValue([{ ...RULES[0], cost: 5 }]))
    expect(seen).toEqual([2])
  })

  test('are in the next scrape, and count once', async () => {
    const { node, admit } = start()
    for (const total of [3, 6]) {
      admit(3)
      const text = await node.metrics.exposition()
      expect(metricOf(text, 'rate_limiter_checks_total', 'result="allowed"')).toBe(total)
      expect(metricOf(text, 'rate_limiter_latency_seconds_count')).toBe(total)
    }
  })

  test.each(['rate_limiter_checks_total', 'rate_limiter_latency_seconds'])(
    'are recorded when only %s is read',
    async (name) => {
      const { node, seen, admit } = start()
      admit(3)
      await node.metrics.valuesOf(name)
      expect(seen).toHaveLength(3)
    },
  )

  test('are in the top keys at once', async () => {
    const node = await nodes.create({ rules: RULES })
    const top = async () => (await node.admin.inject('/api/v1/top?sort=used')).json()
    // The ticks of the node would record it, too.
    vi.spyOn(node.runs.current.metrics, 'observeTick').mockReturnValue()
    node.check(ANN)
    expect(await top()).toMatchObject({ rules: [{ rule: 'api', keys: [{ key: 'ann' }] }] })
  })
})

test('a refusal and a comparison are recorded at once', () => {
  const { node, seen } = start()
  node.check({ ...ANN, cost: 1_000, compare: 'allowed' })
  expect(node.check({ ...ANN, cost: 7 })).toMatchObject({ allowed: false })
  expect(seen).toEqual([1_000, 7])
})
