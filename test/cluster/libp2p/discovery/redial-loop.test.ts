import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import {
  type AttemptOutcome,
  RedialLoop,
  redialDelayMs,
} from '../../../../cluster/libp2p/discovery/redial-loop.ts'

/**
 * Start times of the attempts. Each returns the next outcome of the list; the last one is repeated.
 */
function attempts(answers: readonly AttemptOutcome[], durationMs = 0) {
  const startedMs: number[] = []
  const signals: AbortSignal[] = []
  return {
    startedMs,
    signals,
    async attempt(signal: AbortSignal) {
      const answer = answers[Math.min(startedMs.length, answers.length - 1)] ?? 'retry'
      startedMs.push(performance.now())
      signals.push(signal)
      if (durationMs > 0) await new Promise((resolve) => setTimeout(resolve, durationMs))
      return answer
    },
  }
}

const errors: unknown[] = []
let redial: RedialLoop

beforeEach(() => {
  vi.useFakeTimers({ now: 0 })
  vi.spyOn(Math, 'random').mockReturnValue(0.5)
  errors.length = 0
  redial = new RedialLoop((error) => errors.push(error))
})

afterEach(() => {
  redial.stop()
  vi.useRealTimers()
  vi.restoreAllMocks()
})

describe('the redial loop', () => {
  test('tries again after growing delays, up to the maximum', async () => {
    const { attempt, startedMs } = attempts(['retry'])
    redial.add('peer', attempt, 100)
    await vi.advanceTimersByTimeAsync(60_000)
    const pauses = startedMs.map((ms, i) => Math.round(ms - (startedMs[i - 1] ?? 0)))
    expect(pauses.slice(0, 5)).toEqual([100, 500, 650, 845, 1_098])
    expect(pauses.at(-1)).toBe(5_000)
  })

  test('stops when the target is reached, until `retry`', async () => {
    const { attempt, startedMs } = attempts(['retry', 'done', 'retry'])
    redial.add('peer', attempt, 0)
    await vi.advanceTimersByTimeAsync(10_000)
    expect(startedMs).toEqual([0, 500])
    redial.retry('peer', 100)
    await vi.advanceTimersByTimeAsync(700)
    expect(startedMs).toEqual([0, 500, 10_100, 10_600])
  })

  test('polls a target that may have further addresses, and uses short delays when a peer is lost', async () => {
    const { attempt, startedMs } = attempts(['poll', 'poll', 'retry', 'retry', 'poll'])
    redial.add('name', attempt, 0)
    await vi.advanceTimersByTimeAsync(25_000)
    expect(startedMs).toEqual([0, 10_000, 20_000, 20_500, 21_150])
    redial.retry('name', 100)
    await vi.advanceTimersByTimeAsync(200)
    expect(startedMs.at(-1)).toBe(25_100)
  })

  test('never runs two attempts for one target, even if `retry` is called during one', async () => {
    const { attempt, startedMs } = attempts(['done'], 1_000)
    redial.add('peer', attempt, 0)
    await vi.advanceTimersByTimeAsync(300)
    redial.retry('peer', 0)
    redial.retry('peer', 50)
    await vi.advanceTimersByTimeAsync(600)
    expect(startedMs).toHaveLength(1)
    await vi.advanceTimersByTimeAsync(5_000)
    expect(startedMs).toEqual([0, 1_050])
  })

  test('aborts the attempt of a removed target, and starts no further one', async () => {
    const { attempt, startedMs, signals } = attempts(['retry'], 1_000)
    redial.add('peer', attempt, 0)
    await vi.advanceTimersByTimeAsync(300)
    redial.remove('peer')
    expect(signals.map(({ aborted }) => aborted)).toEqual([true])
    await vi.advanceTimersByTimeAsync(10_000)
    expect(startedMs).toHaveLength(1)
    expect(vi.getTimerCount()).toBe(0)
  })

  test('continues after an attempt that throws, and reports the error', async () => {
    let calls = 0
    redial.add(
      'peer',
      () => {
        calls += 1
        return Promise.reject(new Error('bug'))
      },
      0,
    )
    await vi.advanceTimersByTimeAsync(1_000)
    expect(calls).toBe(2)
    expect(errors).toEqual([new Error('bug'), new Error('bug')])
  })

  test('varies every delay by up to a fifth', () => {
    expect(redialDelayMs(0, 0)).toBe(400)
    expect(redialDelayMs(0, 1)).toBe(600)
    expect(redialDelayMs(99, 0.5)).toBe(5_000)
  })
})

describe('many targets that do not answer', () => {
  /** Returns the times of all attempts. */
  async function failForAMinute(outcome: () => AttemptOutcome): Promise<number[]> {
    const startedMs: number[] = []
    const attempt = async () => {
      startedMs.push(performance.now())
      return outcome()
    }
    for (let target = 0; target < 40; target++) redial.add(`${target}`, attempt, 50 * target)
    await vi.advanceTimersByTimeAsync(60_000)
    startedMs.length = 0
    return startedMs
  }

  test('share one attempt per second', async () => {
    const startedMs = await failForAMinute(() => 'retry')
    await vi.advanceTimersByTimeAsync(120_000)
    expect(startedMs.length).toBe(120)
  })

  test('do not delay an urgent one', async () => {
    const attempt = vi.fn(async () => 'retry' as const)
    redial.add('seed', attempt, 0, () => true)
    await failForAMinute(() => 'retry')
    attempt.mockClear()
    await vi.advanceTimersByTimeAsync(60_000)
    expect(attempt.mock.calls.length).toBeGreaterThanOrEqual(60_000 / redialDelayMs(99, 1))
  })

  test('are all tried soon after the first one has answered again', async () => {
    let outcome: AttemptOutcome = 'retry'
    const startedMs = await failForAMinute(() => outcome)
    outcome = 'done'
    await vi.advanceTimersByTimeAsync(60_000)
    expect(startedMs).toHaveLength(40)
    expect(Math.max(...startedMs) - Math.min(...startedMs)).toBeLessThan(1_000)
  })
})
