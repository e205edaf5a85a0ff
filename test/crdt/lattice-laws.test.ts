import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { HybridLogicalClock } from '../../crdt/hybrid-logical-clock.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import { brokenLaws, latticeLaws } from '../support/core/lattice-laws.ts'
import { type LwwMap, LwwMapLattice } from '../support/core/lww-map.ts'
import {
  entries,
  SlicedLattice,
  type SlicedState,
  STARTS,
  slicedStates,
} from '../support/core/sliced-state.ts'
import { sampled, sampledRuns } from '../support/quick-sample.ts'

const NODES = ['a', 'b', 'c'] as NodeId[]
const KEYS = ['x', 'y', '', '__proto__', 'constructor', 'valueOf']

const lwwMaps = new LwwMapLattice<number>((a, b) => a - b)

/**
 * Three nodes set and delete keys by their own clocks and merge each other's maps. Returns the
 * state of one.
 */
const lwwStates: fc.Arbitrary<LwwMap<number>> = fc
  .array(
    fc.record({
      at: fc.nat(NODES.length - 1),
      kind: fc.constantFrom('set', 'delete', 'hear'),
      key: fc.constantFrom(...KEYS),
      value: fc.nat(3),
      nowMs: fc.nat(5),
    }),
    { maxLength: 20 },
  )
  .map((steps) => {
    const clocks = NODES.map(() => new HybridLogicalClock(10))
    const maps = NODES.map(() => lwwMaps.bottom())
    for (const { at, kind, key, value, nowMs } of steps) {
      const map = maps[at] as LwwMap<number>
      const clock = clocks[at] as HybridLogicalClock
      if (kind === 'hear') {
        const received = maps[(at + 1) % NODES.length] as LwwMap<number>
        for (const write of received.values()) clock.receive(write.stamp.timestamp, nowMs)
        maps[at] = lwwMaps.merge(map, received)
        continue
      }
      const stamp = { timestamp: clock.tick(nowMs), node: NODES[at] as NodeId }
      maps[at] =
        kind === 'set' ? lwwMaps.set(map, key, value, stamp) : lwwMaps.delete(map, key, stamp)
    }
    return maps[0] as LwwMap<number>
  })

latticeLaws('last-writer-wins maps', lwwMaps, lwwStates)

describe.each(sampled(STARTS))('around slice %d', (start) => {
  latticeLaws('sliced counters', new SlicedLattice(start), slicedStates(start))
})

describe('the lattice laws', () => {
  const start = STARTS[0] as number
  const runs = sampledRuns(500)

  it('detect a merge that adds counts instead of taking the maximum', async () => {
    class SummingMerge extends SlicedLattice {
      override merge(a: SlicedState, b: SlicedState): SlicedState {
        const merged = this.bottom()
        for (const state of [a, b]) {
          for (const { actor, slice, count } of entries(state, start)) {
            merged.counters.add(actor, slice, count)
          }
        }
        return merged
      }
    }
    const broken = await brokenLaws(new SummingMerge(start), slicedStates(start), runs)
    expect(broken).toContain('idempotent')
    expect(broken).toContain('inflation')
  })

  it('detect a merge in which the last arrival wins', async () => {
    class LastArrivalWins extends LwwMapLattice<number> {
      override merge(a: LwwMap<number>, b: LwwMap<number>): LwwMap<number> {
        return new Map([...a, ...b])
      }
    }
    const broken = await brokenLaws(new LastArrivalWins((a, b) => a - b), lwwStates, runs)
    expect(broken).toContain('commutative')
  })

  it('detect a map that forgets its deletions', async () => {
    class WithoutTombstones extends LwwMapLattice<number> {
      override merge(a: LwwMap<number>, b: LwwMap<number>): LwwMap<number> {
        return new Map([...super.merge(a, b)].filter(([, write]) => write.type === 'set'))
      }
    }
    const broken = await brokenLaws(new WithoutTombstones((a, b) => a - b), lwwStates, runs)
    expect(broken).toContain('associative')
  })

  it('detect a bottom that is not the least state', async () => {
    class WrongBottom extends SlicedLattice {
      override bottom(): SlicedState {
        const state = super.bottom()
        state.counters.add(0, start, 1)
        return state
      }
    }
    expect(await brokenLaws(new WrongBottom(start), slicedStates(start), runs)).toContain('bottom')
  })

  it('hold for the correct lattices', async () => {
    expect(await brokenLaws(new SlicedLattice(start), slicedStates(start), runs)).toEqual([])
    expect(await brokenLaws(lwwMaps, lwwStates, runs)).toEqual([])
  })
})
