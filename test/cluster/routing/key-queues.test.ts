import { expect, test } from 'vitest'
import type { InFlightCheck } from '../../../cluster/routing/in-flight-check.ts'
import {
  KeyQueues,
  Place,
  type QueueKey,
  type WaitReason,
} from '../../../cluster/routing/key-queues.ts'
import { FORWARDS_PENDING_MAX } from '../../../cluster/routing/resource-limits.ts'

function createQueues() {
  const queues = new KeyQueues()
  const woken: string[] = []
  const add = (id: number, key: QueueKey, reason: WaitReason, untilMs?: number) => {
    const wake = (isOverdue: boolean) => woken.push(`${id} ${isOverdue ? 'overdue' : 'first'}`)
    const place = new Place(key, wake, { id } as InFlightCheck)
    if (queues.add(place)) queues.wait(place, reason, untilMs)
    return place
  }
  return { queues, woken, add }
}

test('a request has its turn when all earlier ones of its key have left, in any order', () => {
  const { queues, woken, add } = createQueues()
  add(0, 'other', 'reply')
  const [first, second, third] = [add(1, 'a', 'reply'), add(2, 'a', 'turn'), add(3, 'a', 'turn')]
  queues.remove(second, 0)
  queues.remove(second, 0)
  expect(woken).toEqual([])
  queues.remove(first, 0)
  expect(woken).toEqual(['3 first'])
  queues.remove(third, 0)
  expect([queues.has('a'), queues.size]).toEqual([false, 1])
})

test('a deadline wakes its request once, and leaves the others waiting', () => {
  const { queues, woken, add } = createQueues()
  add(1, 'a', 'carried use', 250)
  const last = add(2, 'a', 'turn', 10)
  queues.wakeOverdue(9)
  expect(woken).toEqual([])
  queues.wakeOverdue(10)
  expect(queues.nextDeadlineMs).toBe(250)
  queues.wakeOverdue(250)
  expect(woken).toEqual(['2 overdue', '1 overdue'])
  queues.remove(last, 250)
  expect(queues.has('a')).toBe(true)
})

test('the end of a transfer releases its keys in the order of arrival, but no key that is fetched', () => {
  const { queues, add } = createQueues()
  add(1, 70, 'transfer')
  add(2, 80, 'key fetch', 120)
  add(3, 90, 'transfer')
  add(4, 70, 'turn')
  add(5, 80, 'turn')
  expect(queues.takeAll('transfer').map(({ id }) => id)).toEqual([1, 3, 4])
  expect(queues.takeKey(80).map(({ id }) => id)).toEqual([2, 5])
  expect([queues.routedCount, queues.nextDeadlineMs]).toEqual([0, Number.POSITIVE_INFINITY])
})

test('the queues have a common limit', () => {
  const { queues, add } = createQueues()
  for (let id = 0; id <= FORWARDS_PENDING_MAX; id++) add(id, id % 2, 'turn')
  expect(queues.size).toBe(FORWARDS_PENDING_MAX)
})
