import { LoadGenerator, speedRatio } from '../load/load-generator.ts'
import { BATCH_CHECKS } from '../load/workload.ts'
import { interleave } from '../results/interleave.ts'
import type { Benchmark, Row } from '../results/row.ts'

const BATCH: Row = {
  name: 'batch-100',
  measures: `POST /v1/check with ${BATCH_CHECKS} own keys / with one, in checks per second`,
  unit: '×',
  target: { atLeast: 20 },
}

const COMPACT: Row = {
  name: 'batch-100-compact',
  measures: `POST /v1/check with ${BATCH_CHECKS} own keys of one rule, answered in columns / with one, in checks per second`,
  unit: '×',
  target: { atLeast: 30 },
}

/** What a batch saves. */
export const batch: Benchmark = {
  name: 'batch',
  rows: [BATCH, COMPACT],
  async measure(stand, scale) {
    const node = await stand.singleNode()
    const generator = new LoadGenerator(stand)
    const turns = await interleave(scale, {
      single: generator.turn(node.url, 'check', [node.pid]),
      batch: generator.turn(node.url, 'batch', [node.pid]),
      compact: generator.turn(node.url, 'keys', [node.pid]),
    })
    return {
      [BATCH.name]: speedRatio(turns, 'batch', 'single'),
      [COMPACT.name]: speedRatio(turns, 'compact', 'single'),
    }
  },
}
