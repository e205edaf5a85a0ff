import { expect, onTestFinished, test, vi } from 'vitest'
import { type FailureCode, LimiterFailure } from '../../../src/sdk/client/failure.ts'
import { OutageLog } from '../../../src/sdk/client/outage-log.ts'

function start() {
  vi.useFakeTimers({ toFake: ['performance'] })
  const lines: unknown[] = []
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation((text) => void lines.push(text))
  onTestFinished(() => {
    spy.mockRestore()
    vi.useRealTimers()
  })
  const log = new OutageLog('open')
  const fail = (code: FailureCode, detail = 'Why.') =>
    log.onFallback(new LimiterFailure(detail, { code, mayBeCounted: false }), 1)
  fail('deadline', 'Two\nlines.')
  vi.advanceTimersByTime(1_500)
  fail('circuit_open')
  log.onAnswer()
  return { log, lines, fail }
}

test('an outage has two lines', () => {
  expect(start().lines).toEqual([
    'Weir fails open, so nothing is limited (deadline): Two lines.',
    'Weir decides again, after 2 checks in 1.5 s without a node.',
  ])
})

test('a short outage soon after another one is logged after the pause', () => {
  const { log, lines, fail } = start()
  fail('unreachable')
  log.onAnswer()
  expect(lines).toHaveLength(2)
  vi.advanceTimersByTime(10_000)
  log.onAnswer()
  log.onAnswer()
  expect(lines.slice(2)).toEqual([
    'Weir fails open, so nothing is limited (unreachable): Why.',
    'Weir decides again, after 1 check in 0.0 s without a node.',
  ])
})

test('a long one is logged after the pause, with its cause and not that of the breaker', () => {
  const { lines, fail } = start()
  fail('unreachable')
  vi.advanceTimersByTime(10_000)
  fail('circuit_open')
  expect(lines.slice(2)).toEqual([expect.stringContaining('(unreachable)')])
})
