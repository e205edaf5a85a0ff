import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { pino } from 'pino'
import { afterEach, expect, it, onTestFinished, vi } from 'vitest'
import {
  ENTRY_REASON_BYTES_MAX,
  ENTRY_VALUE_BYTES_MAX,
} from '../../../cluster/entries/resource-limits.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { openEntryStore } from '../../../src/control/store/open-entry-store.ts'
import type { ReplicatedEntryStore } from '../../../src/control/store/replicated-entry-store.ts'
import { entryId, ID_SECRET } from '../../support/core/entries.ts'
import { n1, n2 } from '../../support/core/nodes.ts'
import { settledCluster, type VirtualCluster } from '../../support/core/virtual-cluster.ts'

const ABOUT = { author: 'ops', reason: 'test' }
const folders: string[] = []
afterEach(() => Promise.all(folders.splice(0).map((path) => rm(path, { recursive: true }))))

async function newFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'weir-limits-'))
  folders.push(folder)
  return folder
}

/** The store of a virtual node. It gets the node's events when `whileRunning` lets time pass. */
function openStore(
  cluster: VirtualCluster,
  id: NodeId,
  path?: string,
): Promise<ReplicatedEntryStore> {
  const { replica } = cluster.node(id)
  const nowMs = () => cluster.nowMs
  const log = pino({ level: 'silent' })
  return openEntryStore({ replica, nowMs, log, path, joinsCluster: true, idSecret: ID_SECRET })
}

/**
 * Lets virtual time pass until the result is there, for the cluster and for the fake timers of the
 * stores. `handled`: numbers of handled events.
 */
async function whileRunning<Result>(
  cluster: VirtualCluster,
  stores: ReadonlyMap<NodeId, ReplicatedEntryStore>,
  handled: Map<NodeId, number>,
  result: Promise<Result>,
): Promise<Result> {
  let isDone = false
  const done = result.finally(() => {
    isDone = true
  })
  while (!isDone) {
    await nextTurn()
    cluster.advance(1)
    vi.advanceTimersByTime(1)
    for (const [id, store] of stores) {
      const events = cluster.events(id)
      for (const event of events.slice(handled.get(id))) store.onClusterEvent(event)
      handled.set(id, events.length)
    }
  }
  return done
}

it('reads what it has written, and tells subscribers before the write is confirmed', async () => {
  const cluster = settledCluster({ nodes: 1 })
  const store = await openStore(cluster, n1)
  const seen: (string | null)[] = []
  store.subscribe((changed) => seen.push(...changed.map(({ value }) => value)))
  const changes = [3, 1, 2].map((entry) => ({ id: entryId(entry), value: `v${entry}` }))
  const { writes, ...others } = await store.write(changes, ABOUT)
  expect(others).toEqual({ missing: [], isReplicated: true })
  expect(seen).toEqual(['v3', 'v1', 'v2'])
  expect(writes.map(({ id, value }) => ({ id, value }))).toEqual(changes)
  const ids = changes.map(({ id }) => id).sort()
  expect([...store.list()].map(({ id }) => id)).toEqual(ids)
  expect([...store.list(ids[0])].map(({ id }) => id)).toEqual(ids.slice(1))
  await store.write([{ id: entryId(1), value: null }], ABOUT)
  expect(store.get(entryId(1))?.value).toBeNull()
  expect(store.size).toBe(2)
  const history = store.history(entryId(1)).map(({ write, outcome }) => [write.value, outcome])
  expect(history).toEqual([
    [null, 'applied'],
    ['v1', 'applied'],
  ])
  expect(store.history()[0]?.write.value).toBeNull()
})

it('continues if a subscriber fails', async () => {
  const store = await openStore(settledCluster({ nodes: 1 }), n1)
  const seen = vi.fn()
  store.subscribe(() => {
    throw new Error('an entry of a later release')
  })
  store.subscribe(seen)
  const write = () => store.write([{ id: entryId(1), value: 'x' }], ABOUT)
  expect(await Promise.all([write(), write()])).toHaveLength(2)
  expect(seen).toHaveBeenCalledTimes(2)
})

it('knows the order of writes of one entry that wait for the disk together', async () => {
  const cluster = settledCluster({ nodes: 1 })
  const store = await openStore(cluster, n1, join(await newFolder(), 'limits.log'))
  const values = ['a', 'b', 'c', 'd']
  await Promise.all(values.map((value) => store.write([{ id: entryId(1), value }], ABOUT)))
  const history = store.history(entryId(1)).map(({ write, outcome }) => write.value + outcome)
  expect(history).toEqual(['dapplied', 'capplied', 'bapplied', 'aapplied'])
  await store.close()
})

it('has all confirmed changes after a restart, and no other', async () => {
  const path = join(await newFolder(), 'limits.log')
  const first = settledCluster({ nodes: 1 })
  const store = await openStore(first, n1, path)
  const changes = Array.from({ length: 2_000 }, (_, entry) => ({
    id: entryId(entry),
    value: `${entry}`,
  }))
  await store.write(changes, ABOUT)
  await store.close()
  await expect(store.write([{ id: entryId(1), value: 'lost' }], ABOUT)).rejects.toMatchObject({
    code: 'not_stored',
  })
  expect(store.get(entryId(1))?.value).toBe('1')
  const restarted = await openStore(settledCluster({ nodes: 1 }), n1, path)
  expect(restarted.size).toBe(2_000)
  expect(restarted.get(entryId(1))?.value).toBe('1')
  await restarted.close()
})

it('says which changes are stored if the disk fails between them', async () => {
  const path = join(await newFolder(), 'limits.log')
  const store = await openStore(settledCluster({ nodes: 1 }), n1, path)
  let closing: Promise<void> | undefined
  store.subscribe(() => {
    closing ??= store.close()
  })
  const changes = Array.from({ length: 600 }, (_, entry) => ({ id: entryId(entry), value: 'x' }))
  await expect(store.write(changes, ABOUT)).rejects.toMatchObject({
    code: 'not_stored',
    message: expect.stringMatching(/^only the first 250 of 600 changes are stored/),
  })
  await closing
  const writes = [...store.list()]
  expect(writes).toHaveLength(250)
  expect(writes.every((write) => store.isConfirmed(write))).toBe(true)
})

it('waits for one member or for all, and names those without the change', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
  const cluster = settledCluster()
  const stores = new Map([
    [n1, await openStore(cluster, n1)],
    [n2, await openStore(cluster, n2)],
  ])
  const [store, other] = [...stores.values()] as [ReplicatedEntryStore, ReplicatedEntryStore]
  const handled = new Map<NodeId, number>()
  const seen = vi.fn()
  other.subscribe(seen)
  const change = { id: entryId(1), value: 'x' }
  const one = await whileRunning(cluster, stores, handled, store.write([change], ABOUT))
  expect(one).toMatchObject({ missing: [], isReplicated: true })
  expect(other.get(entryId(1))?.value).toBe('x')
  expect(seen).toHaveBeenCalledTimes(1)
  cluster.network.isolate(cluster.ids[2] as NodeId)
  const waiting = store.write([change], ABOUT, { waitForAll: true, timeoutMs: 50 })
  const all = await whileRunning(cluster, stores, handled, waiting)
  expect(all).toMatchObject({ missing: ['n3'], isReplicated: true })
  cluster.kill(n2)
  cluster.advance(10_000)
  const unheard = store.write([change], ABOUT, { timeoutMs: 50 })
  const alone = await whileRunning(cluster, stores, handled, unheard)
  expect(alone).toMatchObject({ missing: ['n2', 'n3'], isReplicated: false })
})

it('refuses texts that do not fit into a message', async () => {
  const store = await openStore(settledCluster({ nodes: 1 }), n1)
  const long = [{ id: entryId(1), value: 'ü'.repeat(ENTRY_VALUE_BYTES_MAX / 2 + 1) }]
  await expect(store.write(long, ABOUT)).rejects.toMatchObject({
    code: 'too_large',
    message: `the value has ${ENTRY_VALUE_BYTES_MAX + 2} bytes, at most ${ENTRY_VALUE_BYTES_MAX} are possible: shorten it`,
  })
  const reason = 'x'.repeat(ENTRY_REASON_BYTES_MAX + 1)
  await expect(store.write([], { author: '', reason })).rejects.toThrow('the reason has 4097 bytes')
  const many = Array.from({ length: 10_001 }, (_, entry) => ({ id: entryId(entry), value: 'x' }))
  await expect(store.write(many, ABOUT)).rejects.toMatchObject({ code: 'too_many' })
  await expect(store.write([{ id: 'short', value: 'x' }], ABOUT)).rejects.toThrow(RangeError)
  expect(store.size).toBe(0)
})
