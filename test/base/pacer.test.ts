import { setImmediate as nextTurn } from 'node:timers/promises'
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { Pacer } from '../../src/base/pacer.ts'
import { useVirtualProcess } from '../support/in-process/virtual-process.ts'

describe('in virtual time', () => {
  let restore: () => void
  beforeEach(() => {
    restore = useVirtualProcess(0, 1)
  })
  afterEach(() => restore())

  const work = (ms: number) => void vi.advanceTimersByTime(ms)

  /** The time from now until `job` ends. */
  async function waitedMs(job: Promise<unknown>): Promise<number> {
    const startMs = performance.now()
    const ended = job.then(() => performance.now() - startMs)
    await vi.runAllTimersAsync()
    return ended
  }

  test.each([
    ['urgent', 4, 0],
    ['steady', 4, 12],
    ['background', 4, 40],
    ['steady', 5_000, 250],
  ] as const)(
    'a job that is %s and has worked for %i ms pauses for %i ms',
    async (pace, workMs, pauseMs) => {
      expect(await waitedMs(new Pacer(pace).run(() => work(workMs)))).toBe(pauseMs)
    },
  )

  test('short steps add up to one pause', async () => {
    const pacer = new Pacer('steady')
    const pauses: number[] = []
    for (let step = 0; step < 4; step++) pauses.push(await waitedMs(pacer.run(() => work(0.5))))
    expect(pauses).toEqual([0, 3, 0, 3])
  })

  test('waiting for a disk or a peer is no work', async () => {
    const pacer = new Pacer('steady')
    const wait = () => new Promise((resolve) => setTimeout(resolve, 50))
    expect(await waitedMs(pacer.run(wait))).toBe(50)
    expect(await waitedMs(pacer.run(() => undefined))).toBe(0)
  })

  test('a batch ends after a millisecond of reading, which counts as work', async () => {
    function* slowItems() {
      for (let item = 0; item < 5; item++) {
        yield item
        work(0.5)
      }
    }
    const batches = new Pacer('steady').runBatches(slowItems(), (batch) => batch)
    const first = batches.next()
    expect(await waitedMs(first)).toBe(3)
    expect((await first).value).toEqual([0, 1])
  })

  test('a pause is due after each millisecond of work', async () => {
    const pacer = new Pacer('urgent')
    work(0.5)
    expect(pacer.isPauseDue).toBe(false)
    work(0.5)
    expect(pacer.isPauseDue).toBe(true)
    await waitedMs(pacer.pause())
    expect(pacer.isPauseDue).toBe(false)
  })
})

test.each([0, 1, 250, 251, 700])('batches have each of %i items once, in order', async (length) => {
  stopClock()
  const items = Array.from({ length }, (_, index) => index)
  const batches: number[][] = []
  for await (const batch of new Pacer('urgent').runBatches(items, (all) => all)) batches.push(batch)
  expect(batches.flat()).toEqual(items)
  expect(batches).toHaveLength(Math.ceil(length / 250))
})

/** Returns a step that seems to take a second. No other time passes. */
function stopClock(): () => void {
  const now = vi.spyOn(performance, 'now').mockReturnValue(0)
  onTestFinished(() => now.mockRestore())
  return () => void now.mockReturnValue(performance.now() + 1_000)
}

test.each([
  ['steady', 1],
  ['background', 0],
] as const)(
  'the pause of a %s job has %i timers that keep the process alive',
  async (pace, count) => {
    const timers = () =>
      process.getActiveResourcesInfo().filter((type) => type === 'Timeout').length
    const before = timers()
    const running = new Pacer(pace).run(stopClock())
    expect(timers() - before).toBe(count)
    await running
  },
)

test('a job that has to hurry ends its pause, and makes no other', async () => {
  const pacer = new Pacer('background')
  const step = stopClock()
  const job = pacer.run(step).then(() => pacer.run(step))
  pacer.hurry()
  const turns = nextTurn().then(() => nextTurn('late'))
  expect(await Promise.race([job, turns])).toBeUndefined()
})
