import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { openNode } from './released-node.ts'
import { releasesSince, samplesOf } from './samples.ts'
import { SECOND_MS } from './scenario.ts'
import { type StoreCall, type StoreCalls, sendCall, storeAt } from './store-calls.ts'

const AGE_MS = 300_000

/** Whether the request takes tokens of a key of this kind. */
function takes(kind: string, [path, body]: StoreCall): boolean {
  const steps = path === 'check' ? (body.all ?? [body]) : []
  return steps.some(({ key, cost }) => key?.startsWith(`${kind}:`) && cost !== 0)
}

describe.each(releasesSince('0.7.0'))('a store, beside one of release %s,', (release) => {
  const released = samplesOf(release).json<StoreCalls>('store-calls.json')

  test('reads its counts and blocks from a snapshot', async () => {
    const files = { snapshotFile: 'store-snapshot.bin' }
    const store = storeAt(await openNode(release, SECOND_MS + AGE_MS, files))
    const counts = await Promise.all(Object.keys(released).map((key) => store.get(key)))
    expect(counts.map((count) => count?.consumedPoints)).toEqual([2, 6, 3, undefined])
  })

  test('takes no late hit for a block that the other has deleted', async () => {
    const node = await openNode(release, SECOND_MS)
    const calls = released.deleted
    for (const call of calls) await sendCall(node, call)
    await sendCall(node, calls.find((call) => takes('block', call)) as StoreCall)
    expect(await storeAt(node).get('deleted')).toBeNull()
  })

  test('waits for its lock, and adds to the count that it starts', async () => {
    const node = await openNode(release, SECOND_MS)
    // A store ignores a lock after 4 s.
    const clock = vi.spyOn(performance, 'now').mockReturnValue(performance.now())
    onTestFinished(() => clock.mockRestore())
    const calls = [...released.custom]
    const untilLocked = calls.splice(0, calls.findIndex((call) => takes('lock', call)) + 1)
    for (const call of untilLocked) await sendCall(node, call)
    const own: StoreCall[] = []
    const count = storeAt(node, own).consume('custom', 1, { customDuration: 7_200 })
    await expect.poll(() => own.filter((call) => takes('lock', call)).length).toBeGreaterThan(1)
    for (const call of calls) await sendCall(node, call)
    expect(await count).toMatchObject({ consumedPoints: 3 + 1 })
  })
})
