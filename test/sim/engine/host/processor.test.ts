import { expect, test } from 'vitest'
import { Machine, Processor } from '../../../../sim/engine/host/processor.ts'

function run(processor: Processor, workMs: number, nowMs: number): number {
  processor.charge(workMs)
  return processor.run(nowMs)
}

test('work runs at full speed until the quota of a period is used', () => {
  const processor = new Processor({ cores: 0.1 })
  expect(run(processor, 10, 0)).toBe(10)
  expect(run(processor, 51, 10)).toBeCloseTo(500)
  expect(run(processor, 10, 60_000)).toBe(10)
  expect(processor.usedMs).toBe(71)
})

test('processes that run at the same time share the cores of a machine', () => {
  const machine = new Machine(2)
  const durationsMs = [0, 0, 0, 0, 100].map((nowMs) => run(new Processor({ machine }), 10, nowMs))
  expect(durationsMs).toEqual([10, 10, 15, 20, 10])
})
