import { EVICTION_SCAN_ROWS } from '../../src/core/limiter/store/eviction.ts'
import type { Asks, DecideJob, DecideResult } from '../processes/decide.ts'
import { interleave, median, ratios } from '../results/interleave.ts'
import { type Benchmark, createFigure, numberText, type Row } from '../results/row.ts'

const KEYS = 1_000_000

const FULL: Row = {
  name: 'evict-1m',
  measures: `one check of a new key inside the process, 1,000,000 live keys in a full table: for each the least used of ${EVICTION_SCAN_ROWS} is given up`,
  unit: 'ns',
}

/** What a check costs for which a live key has to be forgotten. */
export const eviction: Benchmark = {
  name: 'eviction',
  rows: [FULL],
  /** One process and one table take both turns, so that they differ in the eviction alone. */
  async measure(stand, scale) {
    const worker = stand.worker<DecideJob, DecideResult>('decide', 'server')
    const turn = (asks: Asks) => (durationMs: number) =>
      worker.ask({ keys: KEYS, durationMs, asks, limits: 'of-rule' })
    const turns = await interleave(scale, { full: turn('new'), room: turn('new-with-room') })
    const full = turns.full.map(({ nsPerCheck }) => nsPerCheck)
    const room = turns.room.map(({ nsPerCheck }) => nsPerCheck)
    const evicted = turns.full.reduce((sum, turn) => sum + turn.evicted, 0)
    const ticks = median(turns.full.map(({ tickNsPerCheck }) => tickNsPerCheck))
    const note = `with room ${numberText(median(room))} ns, so ${numberText(median(ratios(full, room)))}×; ${evicted.toLocaleString('en')} live keys evicted, one a check; a check's share of the ticks: ${numberText(ticks)} ns more`
    return { [FULL.name]: createFigure(full, note) }
  },
}
