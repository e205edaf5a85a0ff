import { describe, expect, it } from 'vitest'
import type { ForwardedDecision, ForwardMessage, ReplyMessage } from '../../../cluster/message.ts'
import { Outbox } from '../../../cluster/outbox.ts'
import { seededRandom } from '../../../cluster/random.ts'
import {
  BREAKER_FAILURES,
  BREAKER_PROBE_INTERVAL_MS,
} from '../../../cluster/routing/circuit-breaker.ts'
import { Forwarder } from '../../../cluster/routing/forwarder.ts'
import type { InFlightCheck } from '../../../cluster/routing/in-flight-check.ts'
import {
  FORWARD_TIMEOUT_MS_MIN,
  FORWARDS_PENDING_MAX,
} from '../../../cluster/routing/resource-limits.ts'
import { encodeMessage } from '../../../cluster/wire/message-codec.ts'
import {
  FRAME_CHECKS_MAX,
  HOPS_MAX,
  MESSAGE_RULES_MAX,
} from '../../../cluster/wire/resource-limits.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { limiterOf, NOW_MS, stateOf } from '../../support/core/limiters.ts'
import { n2, n3 } from '../../support/core/nodes.ts'
import { policyOf, ruleOf } from '../../support/core/policies.ts'

const TIMEOUT_MS = 150
const RULE = ruleOf(policyOf(100, 1_000, 100))

function createForwarder(rules = [RULE], incarnation = 1) {
  const limiter = limiterOf(rules, 'n1', { rulesMax: MESSAGE_RULES_MAX })
  const outbox = new Outbox()
  const forwarder = new Forwarder(limiter, outbox, seededRandom(1), TIMEOUT_MS, incarnation)
  return {
    limiter,
    outbox,
    forwarder,
    forward(
      target: NodeId,
      check: Partial<InFlightCheck> = {},
      nowMs = NOW_MS,
      owner = target,
    ): void {
      forwarder.forward(target, inFlightCheck(check), owner, nowMs)
    },
    /** The frames of this turn, by peer. Each fits the limit. */
    flush(nowMs = NOW_MS): { to: NodeId; message: ForwardMessage | ReplyMessage }[] {
      forwarder.flush(0, nowMs)
      return outbox.takeEffects().messages.flatMap((outbound) => {
        encodeMessage(outbound.message)
        const { message } = outbound
        const isFrame = message.type === 'forward' || message.type === 'reply'
        return outbound.type === 'send' && isFrame ? [{ to: outbound.to, message }] : []
      })
    },
    results(): string[] {
      return outbox
        .takeEffects()
        .events.flatMap((event) => (event.type === 'forward_result' ? [event.result] : []))
    },
  }
}

function inFlightCheck(check: Partial<InFlightCheck> = {}): InFlightCheck {
  return {
    rule: 'rule',
    hashHi: 1,
    hashLo: 2,
    id: 1,
    action: 'check',
    cost: 1,
    hops: 0,
    forwardedBy: undefined,
    triedNodes: [],
    deadline: undefined,
    ...check,
  }
}

function checksOf(frames: readonly { message: ForwardMessage | ReplyMessage }[]) {
  return frames.flatMap(({ message }) => (message.type === 'forward' ? message.checks : []))
}

const ALLOWED: ForwardedDecision = {
  id: 1,
  verdict: 'allowed',
  limit: 0,
  remaining: 9,
  retryAfterMs: 0,
  resetMs: 10,
  delayMs: 0,
}

it('takes no decision that belongs to an earlier process of its node', () => {
  const [earlier, later] = [createForwarder([RULE], 4_096), createForwarder([RULE], 8_192)]
  earlier.forward(n2)
  later.forward(n2)
  const ids = [earlier, later].flatMap(({ flush }) => checksOf(flush()).map(({ id }) => id))
  const isAwaited = ids.map((id) => {
    return later.forwarder.onReply(n2, { ...ALLOWED, id }, NOW_MS) !== undefined
  })
  expect(isAwaited).toEqual([false, true])
})

it('each attempt of a traced check is a span, which the peer gets', () => {
  const { forwarder, outbox, forward, flush } = createForwarder()
  const trace = { traceId: 'a'.repeat(32), spanId: 'b'.repeat(16) }
  forward(n2, { trace })
  forward(n3)
  const [first] = forwarder.onLinkDown(n2, NOW_MS)
  forward(n3, { ...first })
  const { events } = outbox.takeEffects()
  const attempts = events.flatMap((event) => (event.type === 'trace_forwarded' ? [event] : []))
  expect(attempts.map(({ peer, parent }) => [peer, parent])).toEqual([
    [n2, trace],
    [n3, trace],
  ])
  const [lost, second] = attempts.map((attempt) => attempt.trace)
  expect(lost).not.toEqual(second)
  const result = events.find(({ type }) => type === 'forward_result')
  expect(result).toMatchObject({ peer: n2, result: 'unlinked', trace: lost })
  expect(checksOf(flush()).map((check) => check.trace)).toEqual([undefined, second])
})

describe('the checks of one turn', () => {
  it('for one peer are sent in one frame, and so are the answers', () => {
    const { forwarder, forward, flush } = createForwarder()
    for (let check = 0; check < 100; check++) forward(check % 2 === 0 ? n2 : n3)
    for (let answer = 0; answer < 10; answer++)
      forwarder.reply(n2, inFlightCheck(), ALLOWED, NOW_MS)
    const frames = flush()
    expect(frames.map(({ to, message }) => `${to} ${message.type}`).sort()).toEqual([
      'n2 forward',
      'n2 reply',
      'n3 forward',
    ])
    expect(new Set(checksOf(frames).map(({ id }) => id)).size).toBe(100)
    expect(flush()).toEqual([])
  })

  it('use a further frame if there are too many for one, and none is lost', () => {
    const { forward, flush } = createForwarder()
    for (let check = 0; check < 2 * FRAME_CHECKS_MAX + 1; check++) forward(n2)
    const frames = flush()
    expect(frames).toHaveLength(3)
    expect(checksOf(frames)).toHaveLength(2 * FRAME_CHECKS_MAX + 1)
  })

  it('use a further frame if they have more rules than one frame may list', () => {
    const rules = Array.from({ length: 2 * MESSAGE_RULES_MAX + 1 }, (_, index) => ({
      ...RULE,
      name: `rule-${index}`,
    }))
    const { forward, flush, limiter } = createForwarder(rules)
    for (const { name } of rules) {
      const state = stateOf(limiter, name)
      const { hi, lo } = state.hash('key')
      state.decide({ hi, lo }, 1, NOW_MS)
      forward(n2, { rule: name, hashHi: hi, hashLo: lo })
    }
    const frames = flush()
    expect(frames).toHaveLength(3)
    expect(frames.map(({ message }) => message.counts.blocks.length)).toEqual([64, 64, 1])
  })

  it('use a further frame if the names of their limits are long', () => {
    const { forward, flush } = createForwarder()
    for (let check = 0; check < MESSAGE_RULES_MAX; check++) {
      forward(n2, { rule: `rule~${check}`.padEnd(256, '0') })
    }
    expect(flush()).toHaveLength(4)
  })

  it('contain the known counts of their keys, once per key', () => {
    const { forward, flush, limiter } = createForwarder()
    const state = stateOf(limiter)
    const { hi, lo } = state.hash('key')
    state.decide({ hi, lo }, 7, NOW_MS)
    for (let check = 0; check < 5; check++) forward(n2, { hashHi: hi, hashLo: lo })
    const [frame] = flush()
    expect(frame?.message.counts.actors).toEqual([{ node: 'n1', incarnation: 1 }])
    expect(frame?.message.counts.blocks[0]?.entries).toEqual([hi, lo, 0, 17, 1, 7])
  })
})

describe('a forwarded check', () => {
  it('has one more hop, and must be decided by its receiver after one failed attempt', () => {
    const { forward, flush } = createForwarder()
    forward(n2)
    forward(n2, { hops: 1 })
    forward(n2, { triedNodes: [n3] })
    expect(checksOf(flush()).map(({ hops }) => hops)).toEqual([1, 2, HOPS_MAX])
  })

  it('is returned with its answer, once', () => {
    const { forwarder, forward, flush, results } = createForwarder()
    forward(n2, { id: 77 })
    const [sent] = checksOf(flush())
    const id = sent?.id as number
    expect(forwarder.pending).toBe(1)
    expect(forwarder.onReply(n2, { ...ALLOWED, id }, NOW_MS + 3)?.id).toBe(77)
    expect(forwarder.pending).toBe(0)
    expect(forwarder.onReply(n2, { ...ALLOWED, id }, NOW_MS + 4)).toBeUndefined()
    expect(results()).toEqual(['answered', 'late'])
  })

  it('is not completed by an answer of another peer', () => {
    const { forwarder, forward, flush } = createForwarder()
    forward(n2)
    const [sent] = checksOf(flush())
    expect(forwarder.onReply(n3, { ...ALLOWED, id: sent?.id as number }, NOW_MS)).toBeUndefined()
    expect(forwarder.pending).toBe(1)
  })

  it('is returned at its timeout and not before, and a later answer is ignored', () => {
    const { forwarder, forward, flush, results } = createForwarder()
    forward(n2)
    const [sent] = checksOf(flush())
    expect(forwarder.takeTimedOut(NOW_MS + TIMEOUT_MS - 1)).toEqual([])
    expect(forwarder.takeTimedOut(NOW_MS + TIMEOUT_MS)).toMatchObject([{ triedNodes: [n2] }])
    expect(forwarder.takeTimedOut(NOW_MS + TIMEOUT_MS)).toEqual([])
    expect(
      forwarder.onReply(n2, { ...ALLOWED, id: sent?.id as number }, NOW_MS + TIMEOUT_MS + 1),
    ).toBeUndefined()
    expect(results()).toEqual(['timeout', 'late'])
  })

  it('has its own timeout, whatever happens to others', () => {
    const { forwarder, forward, flush } = createForwarder()
    forward(n2, {}, NOW_MS)
    forward(n3, {}, NOW_MS + 100)
    forward(n2, {}, NOW_MS + 50)
    flush()
    const lost = [150, 199, 200, 249, 250].map((ms) => forwarder.takeTimedOut(NOW_MS + ms).length)
    expect(lost).toEqual([1, 0, 1, 0, 1])
  })

  it('gets the time back for which this node itself was stalled', () => {
    const { forwarder, forward, flush } = createForwarder()
    forward(n2)
    flush()
    forwarder.compensateStall(1_000, NOW_MS + 1_000)
    expect(forwarder.takeTimedOut(NOW_MS + 1_000 + TIMEOUT_MS - 1)).toEqual([])
    expect(forwarder.takeTimedOut(NOW_MS + 1_000 + TIMEOUT_MS)).toHaveLength(1)
  })

  it('gets no extra time if it was sent after the stall', () => {
    const { forwarder, forward, flush } = createForwarder()
    forward(n2)
    flush()
    forwarder.compensateStall(1_000, NOW_MS)
    expect(forwarder.takeTimedOut(NOW_MS + TIMEOUT_MS)).toHaveLength(1)
  })
})

describe('a peer that always answers within a millisecond', () => {
  function createWithFastPeer() {
    const created = createForwarder()
    const answer = (nowMs: number) => {
      created.forward(n2, {}, nowMs)
      for (const { id } of checksOf(created.flush(nowMs)))
        created.forwarder.onReply(n2, { ...ALLOWED, id }, nowMs + 1)
    }
    for (let check = 0; check < 200; check++) answer(NOW_MS)
    return { answer, ...created }
  }

  it('may take the whole timeout once, as after a pause for garbage collection', () => {
    const { forwarder, forward } = createWithFastPeer()
    forward(n2)
    expect(forwarder.takeTimedOut(NOW_MS + TIMEOUT_MS - 1)).toEqual([])
    expect(forwarder.takeTimedOut(NOW_MS + TIMEOUT_MS)).toHaveLength(1)
  })

  it('gets a short timeout after it has missed one, until it answers again', () => {
    const { forwarder, forward, flush, answer } = createWithFastPeer()
    const missedMs = NOW_MS + TIMEOUT_MS
    forward(n2)
    forwarder.takeTimedOut(missedMs)
    forward(n2, {}, missedMs)
    expect(forwarder.takeTimedOut(missedMs + FORWARD_TIMEOUT_MS_MIN)).toHaveLength(1)
    flush()
    answer(missedMs + 100)
    forward(n2, {}, missedMs + 200)
    expect(forwarder.nextDeadlineMs).toBe(missedMs + 200 + TIMEOUT_MS)
  })

  it('has the whole timeout on a new link, because it may have just started', () => {
    const { forwarder, forward } = createWithFastPeer()
    forward(n2)
    forwarder.takeTimedOut(NOW_MS + TIMEOUT_MS)
    forwarder.onLinkUp(n2)
    forward(n2, {}, NOW_MS + 1_000)
    expect(forwarder.nextDeadlineMs).toBe(NOW_MS + 1_000 + TIMEOUT_MS)
  })
})

describe('a lost link', () => {
  it('immediately returns all checks for that peer, sent or not', () => {
    const { forwarder, forward, flush, results } = createForwarder()
    forward(n2)
    forward(n3)
    flush()
    forward(n2)
    expect(forwarder.onLinkDown(n2, NOW_MS + 1)).toMatchObject([
      { triedNodes: [n2] },
      { triedNodes: [n2] },
    ])
    expect(results()).toEqual(['unlinked', 'unlinked'])
    expect(forwarder.pending).toBe(1)
    expect(flush()).toEqual([])
  })

  it('excludes its peer from forwarding until it is back', () => {
    const { forwarder } = createForwarder()
    forwarder.onLinkDown(n2, NOW_MS)
    expect(forwarder.allowRequest(n2, NOW_MS + 1)).toBe(false)
    expect(forwarder.allowRequest(n3, NOW_MS + 1)).toBe(true)
    forwarder.onLinkUp(n2)
    expect(forwarder.allowRequest(n2, NOW_MS + 1)).toBe(true)
  })
})

describe('a peer that does not answer', () => {
  it('is skipped after several failures, except for probes, until it answers', () => {
    const { forwarder, forward, flush } = createForwarder()
    for (let failure = 0; failure < BREAKER_FAILURES; failure++) forward(n2)
    flush()
    forwarder.takeTimedOut(NOW_MS + TIMEOUT_MS)
    const at = NOW_MS + TIMEOUT_MS
    expect(forwarder.allowRequest(n2, at + 1)).toBe(false)
    expect(forwarder.allowRequest(n2, at + BREAKER_PROBE_INTERVAL_MS)).toBe(true)
    expect(forwarder.allowRequest(n2, at + BREAKER_PROBE_INTERVAL_MS)).toBe(false)
    forwarder.onReply(n2, { ...ALLOWED, id: 1 }, at + BREAKER_PROBE_INTERVAL_MS + 1)
    expect(forwarder.allowRequest(n2, at + BREAKER_PROBE_INTERVAL_MS + 1)).toBe(true)
  })
})

it('a peer that was asked in place of the owner is not skipped: it may wait for the owner', () => {
  const { forwarder, forward, flush } = createForwarder()
  for (let failure = 0; failure < BREAKER_FAILURES; failure++) forward(n2, {}, NOW_MS, n3)
  flush()
  expect(forwarder.takeTimedOut(NOW_MS + TIMEOUT_MS)).toHaveLength(BREAKER_FAILURES)
  expect(forwarder.allowRequest(n2, NOW_MS + TIMEOUT_MS + 1)).toBe(true)
})

describe('a peer that answers a check too late for its client', () => {
  const ANSWER_MS = 6
  /** A check whose client needs the answer before the peer can give it. */
  function forwardHurried() {
    const { forwarder, forward, flush } = createForwarder()
    forward(n2)
    forward(n2, { deadline: { atMs: NOW_MS + ANSWER_MS, isAnswered: false } }, NOW_MS + 1)
    const [other] = checksOf(flush())
    const answerOther = () => forwarder.onReply(n2, { ...ALLOWED, id: other?.id ?? 0 }, NOW_MS + 3)
    const passDeadline = (withinMs = ANSWER_MS) => {
      for (let ms = 0; ms <= ANSWER_MS; ms++) forwarder.takeHedged(NOW_MS + ms)
      return forwarder.latePeers(n2, withinMs, NOW_MS + ANSWER_MS)
    }
    return { answerOther, passDeadline }
  }

  it('is skipped if it has answered nothing meanwhile', () => {
    expect(forwardHurried().passDeadline()).toEqual([n2])
  })

  it('is not skipped if it was only asked when the first node was late', () => {
    const { forwarder, forward, flush } = createForwarder()
    forward(n2, { deadline: { atMs: NOW_MS + ANSWER_MS, isAnswered: false } })
    const [hedged] = forwarder.takeHedged(NOW_MS + ANSWER_MS / 2)
    forward(n3, hedged, NOW_MS + ANSWER_MS / 2)
    flush()
    for (let ms = ANSWER_MS / 2; ms <= ANSWER_MS; ms++) forwarder.takeHedged(NOW_MS + ms)
    expect(forwarder.latePeers(n2, ANSWER_MS, NOW_MS + ANSWER_MS)).toEqual([n2])
    expect(forwarder.latePeers(n3, ANSWER_MS, NOW_MS + ANSWER_MS)).toEqual([])
  })

  it('is not skipped by a check that has much more time', () => {
    expect(forwardHurried().passDeadline(3 * ANSWER_MS)).toEqual([])
  })

  it('is not skipped if it answers others', () => {
    const { answerOther, passDeadline } = forwardHurried()
    answerOther()
    expect(passDeadline()).toEqual([])
  })
})

describe('the table of pending checks', () => {
  it('is full at its maximum, and has room again when checks are answered', () => {
    const { forwarder, forward, flush } = createForwarder()
    for (let check = 1; check < FORWARDS_PENDING_MAX; check++) forward(n2)
    expect(forwarder.isFull).toBe(false)
    forward(n2)
    expect(forwarder.isFull).toBe(true)
    const [sent] = checksOf(flush())
    forwarder.onReply(n2, { ...ALLOWED, id: sent?.id as number }, NOW_MS)
    expect(forwarder.isFull).toBe(false)
  })
})
