import { afterEach, describe, expect, test, vi } from 'vitest'
import { Membership } from '../../../cluster/membership/membership.ts'
import type { ForwardMessage, Message } from '../../../cluster/message.ts'
import { NO_COUNTS } from '../../../crdt/counts.ts'
import { ORACLES } from '../../../sim/checkers/all.ts'
import { failureDetection } from '../../../sim/checkers/cluster/failure-detection.ts'
import { hopLimit } from '../../../sim/checkers/cluster/hop-limit.ts'
import { malformedFrames } from '../../../sim/checkers/cluster/malformed-frames.ts'
import { resourceLimits } from '../../../sim/checkers/cluster/resource-limits.ts'
import { trafficBounds } from '../../../sim/checkers/cluster/traffic-bounds.ts'
import { answerDeadline } from '../../../sim/checkers/limits/answer-deadline.ts'
import { singleAnswer } from '../../../sim/checkers/limits/single-answer.ts'
import { runExperiment } from '../../../sim/engine/run-experiment.ts'
import { n1, n2, n3 } from '../../support/core/nodes.ts'
import { CHECK, EXPERIMENT, FLOOD, stage } from './stage.ts'

afterEach(() => vi.restoreAllMocks())

function forwardOf(hops: number): ForwardMessage {
  const key = { rule: 'demo', hashHi: 1, hashLo: 2 }
  const check = { id: hops, action: 'check', ...key, cost: 1, hops } as const
  return { type: 'forward', sentMs: 0, view: 0, checks: [check], counts: NO_COUNTS }
}

describe('the hop limit oracle (12)', () => {
  test('reports a third hop', () => {
    const { observer, found } = stage(hopLimit)
    observer.onSend?.(n1, { type: 'send', to: n2, message: forwardOf(1) }, 100)
    observer.onSend?.(n2, { type: 'send', to: n3, message: forwardOf(2) }, 100)
    expect(found).toEqual([])
    observer.onSend?.(n3, { type: 'send', to: n1, message: forwardOf(3) }, 100)
    expect(found[0]).toMatch(/as hop 3/)
  })

  test('reports a forwarding loop', () => {
    const { observer, found } = stage(hopLimit)
    observer.onSend?.(n1, { type: 'send', to: n2, message: forwardOf(1) }, 100)
    observer.onSend?.(n2, { type: 'send', to: n1, message: forwardOf(2) }, 100)
    expect(found[0]).toMatch(/n2 forwards .* to n1, which had forwarded it/)
  })
})

describe('the oracles of answers', () => {
  test('report a missing answer (13)', () => {
    const { world, observer, found, run } = stage(answerDeadline, { workload: [] })
    observer.onRequest?.({ id: 1_000, node: n1, request: CHECK, requestedMs: world.nowMs })
    run(400)
    expect(found).toEqual([])
    run(300)
    expect(found[0]).toMatch(/n1 has not answered/)
  })

  test('report a second answer (25)', () => {
    const { world, observer, found, run } = stage(singleAnswer)
    run(100)
    expect(found).toEqual([])
    const [seen] = world.answers
    if (seen !== undefined) observer.onAnswer?.(seen)
    expect(found).toHaveLength(1)
  })
})

describe('the failure detection oracle (17)', () => {
  const record = Membership.prototype.record

  test('reports a live node that is considered dead', () => {
    const { found, run } = stage(failureDetection, { workload: [] })
    run(3_000)
    expect(found).toEqual([])
    vi.spyOn(Membership.prototype, 'record').mockImplementation(function (this: Membership, id) {
      const known = record.call(this, id)
      return known === undefined || id !== n2 ? known : { ...known, state: 'dead' }
    })
    run(3_000)
    expect(found[0]).toMatch(/has considered n2 dead for \d+ ms, but it responds/)
  })

  test('reports a dead node that is considered alive', () => {
    const faults = [{ atMs: 100, type: 'power-off', node: n3 }] as const
    const { found, run } = stage(failureDetection, { workload: [], faults })
    vi.spyOn(Membership.prototype, 'record').mockImplementation(function (this: Membership, id) {
      const known = record.call(this, id)
      return known === undefined ? known : { ...known, state: 'active' }
    })
    run(5_000)
    expect(found).toEqual([])
    run(1_000)
    expect(found[0]).toMatch(/considers n3 alive after/)
  })
})

test('reports a table above its limit (18)', () => {
  const { world, found, run } = stage(resourceLimits, { keysMax: 4 })
  run(2_000)
  expect(found).toEqual([])
  vi.spyOn(world.host(n1).node.replica, 'pending', 'get').mockReturnValue(100_000)
  run(1_000)
  expect(found).toEqual(['n1 pending forwards: 100000 of at most 65536'])
})

describe('the traffic oracle (19)', () => {
  test('reports a frame that is too large for its content', () => {
    const { observer, found } = stage(trafficBounds)
    observer.onSend?.(n1, { type: 'send', to: n2, message: forwardOf(1) }, 1_000)
    expect(found[0]).toMatch(/a forward of 1000 bytes/)
  })

  test('reports too many frames', () => {
    const { observer, found, run } = stage(trafficBounds, { workload: [] })
    const message: Message = { type: 'membership-sync', view: 0, members: [] }
    for (let sent = 0; sent < 100; sent++)
      observer.onSend?.(n1, { type: 'send', to: n2, message }, 50)
    run(11_000)
    expect(found[0]).toMatch(/n1 sent \d+ membership syncs/)
  })

  test('reports more decisions than forwarded checks', () => {
    const { observer, found, run } = stage(trafficBounds, { workload: [] })
    const decision = {
      id: 1,
      verdict: 'allowed',
      limit: 0,
      remaining: 0,
      retryAfterMs: 0,
      resetMs: 0,
      delayMs: 0,
    } as const
    const message: Message = { type: 'reply', view: 0, decisions: [decision], counts: NO_COUNTS }
    observer.onSend?.(n1, { type: 'send', to: n2, message }, 50)
    run(11_000)
    expect(found).toEqual(['n1 sent 1 decisions, more than 0'])
  })
})

describe('the malformed frames oracle (23)', () => {
  test('reports a malformed frame of a correct node', () => {
    const { observer, found } = stage(malformedFrames)
    observer.onMalformedFrame?.(n1, n2)
    expect(found).toEqual(['n1 could not decode a frame of n2, which is not byzantine'])
  })

  test('reports forged counts of a correct node', () => {
    const { observer, found } = stage(malformedFrames)
    const result = { raised: 0, expired: 0, future: 0, foreign: 0, violations: 1 }
    observer.onEvent?.(n1, { type: 'counts_merged', from: n2, result })
    expect(found).toHaveLength(1)
  })

  test.each([
    { author: n3, reports: 0 },
    { author: n2, reports: 1 },
  ])('makes $reports reports if a forward of n2 has counts of $author, and n3 lies', (row) => {
    const faults = [{ atMs: 0, type: 'byzantine', node: n3, lie: 'inflate' }] as const
    const { observer, found, run } = stage(malformedFrames, { faults, workload: [] })
    run(10)
    const counts = { ...NO_COUNTS, actors: [{ node: row.author, incarnation: 1 }] }
    const message = { ...forwardOf(1), counts }
    observer.onSend?.(n2, { type: 'send', to: n1, message }, 50)
    const result = { raised: 0, expired: 0, future: 0, foreign: 0, violations: 1 }
    observer.onEvent?.(n1, { type: 'counts_merged', from: n2, result })
    expect(found).toHaveLength(row.reports)
    observer.onEvent?.(n1, { type: 'counts_merged', from: n2, result })
    expect(found).toHaveLength(row.reports + 1)
  })

  test('reports a malformed frame that changes state', () => {
    const faults = [{ atMs: 0, type: 'byzantine', node: n2, lie: 'garble' }] as const
    const scene = stage(malformedFrames, { faults, workload: [] })
    scene.run(10)
    for (let frame = 0; frame < 16; frame++) scene.observer.onMalformedFrame?.(n1, n2)
    const hash = scene.world.keyHash('demo', 'hot')
    scene.ruleOf(n1).decide(hash, 1, Math.floor(scene.world.nowMs))
    scene.run(0)
    expect(scene.found).toEqual(['a malformed frame changed the state of n1'])
  })
})

test('no oracle reports anything, or fails, without a live node', () => {
  const faults = [{ atMs: 100, type: 'leave', node: n1, drainMs: 100 }] as const
  const safetyMs = 1_000
  const workload = [{ ...FLOOD, untilMs: safetyMs }]
  const experiment = { ...EXPERIMENT, nodes: 1, faults, workload, safetyMs }
  expect(runExperiment(experiment, ORACLES).violations).toEqual([])
})
