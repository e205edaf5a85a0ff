import { setImmediate as nextTurn } from 'node:timers/promises'
import { pino } from 'pino'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import { ManagedLimits } from '../../../src/control/managed/managed-limits.ts'
import { RolloutEditor } from '../../../src/control/rollouts/rollout-editor.ts'
import { Rollouts } from '../../../src/control/rollouts/rollouts.ts'
import { positionOf } from '../../../src/control/rollouts/trial/trial-reviewer.ts'
import { openEntryStore } from '../../../src/control/store/open-entry-store.ts'
import type { ReplicatedEntryStore } from '../../../src/control/store/replicated-entry-store.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { ID_SECRET, LIMIT_IDS } from '../../support/core/entries.ts'
import { settledCluster, type VirtualCluster } from '../../support/core/virtual-cluster.ts'

const BOOK = parseRulesValue([{ name: 'per-user', limits: [{ rate: '50/m' }] }])
const LIMITS = [{ rate: '80/m' }]
const CHANGE = { rule: 'per-user', limits: LIMITS, observe: '1m' }
const TARGET = { kind: 'rule', name: 'per-user' } as const

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'setTimeout', 'clearTimeout'] })
})
afterEach(() => {
  vi.useRealTimers()
})

interface Operated {
  readonly id: NodeId
  readonly store: ReplicatedEntryStore
  readonly limits: ManagedLimits
  readonly editor: RolloutEditor
}

async function operate(cluster: VirtualCluster, id: NodeId): Promise<Operated> {
  const node = cluster.node(id)
  const nowMs = () => cluster.nowMs
  const log = pino({ level: 'silent' })
  const storing = {
    replica: node.replica,
    nowMs,
    log,
    path: undefined,
    joinsCluster: true,
    idSecret: ID_SECRET,
  }
  const store = await openEntryStore(storing)
  const limits = new ManagedLimits(BOOK, { store, log, nowMs, ids: LIMIT_IDS })
  const rollouts = new Rollouts({ limits, replica: node.replica, log })
  await limits.useCanaries(rollouts)
  return { id, store, limits, editor: new RolloutEditor(limits, rollouts) }
}

async function world(count = 3) {
  const cluster = settledCluster({ nodes: count })
  const nodes = await Promise.all(cluster.ids.map((id) => operate(cluster, id)))
  const handled = new Map<NodeId, number>()
  /** Lets virtual time pass. */
  const pass = async (ms: number) => {
    for (const endMs = cluster.nowMs + ms; cluster.nowMs < endMs;) {
      const stepMs = Math.min(100, endMs - cluster.nowMs)
      cluster.advance(stepMs)
      vi.advanceTimersByTime(stepMs)
      for (const { id, store } of nodes) {
        const events = cluster.events(id)
        for (const event of events.slice(handled.get(id))) store.onClusterEvent(event)
        handled.set(id, events.length)
      }
      await nextTurn()
    }
  }
  /** Lets time pass until there is a result. */
  const result = async <Result>(promise: Promise<Result>): Promise<Result> => {
    let isDone = false
    const done = promise.finally(() => {
      isDone = true
    })
    while (!isDone) await pass(10)
    return done
  }
  /** What all nodes agree on: the state of the rollout, and the limits for all keys. */
  const agreed = () => {
    const seen = nodes.map(({ limits, store, editor }) => {
      const [rollout] = editor.list()
      return [rollout?.state, store.get(limits.idOf(TARGET))?.value ?? null]
    })
    expect(seen).toEqual(seen.map(() => seen[0]))
    return seen[0]
  }
  return { cluster, nodes: nodes as [Operated, Operated, Operated], pass, result, agreed }
}

const PROMOTED = JSON.stringify({ rule: 'per-user', limits: LIMITS })

test('one node ends a rollout for all, also if the deciding node dies', async () => {
  const { cluster, nodes, pass, result, agreed } = await world()
  const started = await result(nodes[0].editor.start(CHANGE, { author: 'ops' }))
  if (started.type === 'refused' || started.rollout === undefined) throw new Error('not started')
  await pass(30_000)
  expect(agreed()).toEqual(['running', null])
  const { placement } = cluster.node(nodes[0].id).replica.membership
  const decider = placement.owner(positionOf(started.rollout.id)) as NodeId
  cluster.kill(decider)
  await pass(33_000)
  const survivors = nodes.filter(({ id }) => id !== decider)
  for (const { limits, store, editor } of survivors) {
    expect(editor.list()).toMatchObject([{ state: 'promoted' }])
    expect(store.get(limits.idOf(TARGET))?.value).toBe(PROMOTED)
  }
})

test('the last of two nodes ends a rollout', async () => {
  const { cluster, nodes, pass, result } = await world(2)
  const [survivor, other] = nodes
  await result(survivor.editor.start(CHANGE, { author: 'ops' }))
  cluster.kill(other.id)
  await pass(70_000)
  expect(survivor.editor.list()).toMatchObject([{ state: 'promoted' }])
})

test('only the majority ends a rollout during a split', async () => {
  const { cluster, nodes, pass, result, agreed } = await world()
  await result(nodes[0].editor.start(CHANGE, { author: 'ops' }))
  for (const id of ['n2', 'n3'] as NodeId[]) cluster.network.cut('n1' as NodeId, id)
  await pass(70_000)
  expect(nodes.map(({ editor }) => editor.list()[0]?.state)).toEqual([
    'running',
    'promoted',
    'promoted',
  ])
  cluster.network.healAll()
  await pass(60_000)
  expect(agreed()).toEqual(['promoted', PROMOTED])
})

test('if operators end a rollout in different ways during a split, the last decision counts', async () => {
  const { cluster, nodes, pass, result, agreed } = await world()
  const started = await result(
    nodes[0].editor.start({ ...CHANGE, observe: '30d' }, { author: 'ops' }),
  )
  if (started.type === 'refused' || started.rollout === undefined) throw new Error('not started')
  const { id } = started.rollout
  for (const other of ['n2', 'n3'] as NodeId[]) cluster.network.cut('n1' as NodeId, other)
  await pass(20_000)
  const promoted = await result(nodes[0].editor.promote(id, { author: 'ana' }))
  await pass(1_000)
  const aborted = await result(nodes[1].editor.abort(id, { author: 'bob' }))
  expect([promoted.type, aborted.type]).toEqual(['edited', 'edited'])
  cluster.network.healAll()
  await pass(60_000)
  expect(agreed()).toEqual(['aborted', null])
})
