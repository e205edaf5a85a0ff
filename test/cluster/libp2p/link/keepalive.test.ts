import { describe, expect, test } from 'vitest'
import { Keepalive } from '../../../../cluster/libp2p/link/keepalive.ts'
import { KEEPALIVES_MISSED_MAX } from '../../../../cluster/libp2p/resource-limits.ts'

/** One end of a link. Its keepalives reach `peer`, if it has one. */
class End {
  sent = 0
  isAborted = false
  peer: End | undefined
  readonly keepalive: Keepalive = new Keepalive(
    () => {
      this.sent += 1
      this.keepalive.onSent()
      this.peer?.keepalive.onReceived()
    },
    () => {
      this.isAborted = true
    },
    'on-demand',
  )
}

function check(intervals: number, ...ends: End[]): void {
  for (let at = 0; at < intervals; at++) for (const { keepalive } of ends) keepalive.check()
}

test('an end that always sends keepalives omits the one after a frame', () => {
  let sent = 0
  const keepalive = new Keepalive(
    () => sent++,
    () => undefined,
    'always',
  )
  keepalive.onSent()
  keepalive.check()
  expect(sent).toBe(0)
  keepalive.check()
  expect(sent).toBe(1)
})

describe('keepalives on demand', () => {
  test('answer a frame once, and leave an idle link open', () => {
    const [a, b] = [new End(), new End()]
    a.peer = b
    b.peer = a
    a.keepalive.onSent()
    b.keepalive.onReceived()
    b.keepalive.onFrame()
    check(100, a, b)
    expect([a.sent, b.sent, a.isAborted, b.isAborted]).toEqual([0, 1, false, false])
  })

  test('end a link whose peer does not answer a frame', () => {
    const end = new End()
    check(100, end)
    end.keepalive.onSent()
    check(KEEPALIVES_MISSED_MAX, end)
    expect(end.isAborted).toBe(false)
    check(1, end)
    expect(end.isAborted).toBe(true)
  })
})
