import { expect, onTestFinished, test, vi } from 'vitest'
import { SnapshotStore } from '../../src/runtime/snapshots/snapshot-store.ts'
import { playModel } from '../model/random-sequences.ts'
import { runsAllCases } from '../support/main-cases.ts'
import { expectJudgedShare, runOracle, TIMEOUT_MS } from './run-oracle.ts'
import { periodsModel } from './sum/periods/play.ts'
import { sumModel } from './sum/sum-model.ts'

if (runsAllCases()) {
  test(
    'what remains is the limit minus the sum, however changes arrive',
    async () => {
      const model = sumModel({ nodes: [1, 2, 3, 3] })
      expectJudgedShare('sum', await runOracle('sum', model, { firstSeed: 1, sequences: 60 }))
    },
    TIMEOUT_MS,
  )

  test(
    'what is used is the sum of the running period, while periods and zones change',
    async () => {
      await runOracle('sum', periodsModel([1, 2, 3]), { firstSeed: 1, sequences: 30 })
    },
    TIMEOUT_MS,
  )

  test(
    'use adds up above 16 nodes, where no node has all counts',
    async () => {
      const model = sumModel({
        nodes: [18],
        rules: ['gains-apart'],
        arrivals: ['node-by-node', 'run-time'],
      })
      await runOracle('sum', model, { firstSeed: 1, sequences: 2 })
    },
    TIMEOUT_MS,
  )
}

test(
  'the oracle finds a node that ignores its snapshot, and reports only three steps',
  async () => {
    const planted = vi.spyOn(SnapshotStore.prototype, 'load').mockResolvedValue()
    onTestFinished(() => planted.mockRestore())
    const model = sumModel({ nodes: [2], rules: ['plain'], arrivals: ['disk'], mistakes: [false] })
    const { failures } = await playModel(model, { firstSeed: 1, sequences: 1 })
    expect(failures.flatMap((text) => text.split('\n'))).toEqual([
      expect.stringContaining('seed 1, {nodes: 1,'),
      expect.stringContaining('node 0: check'),
      expect.stringContaining('all nodes: the same file arrives: disk'),
      expect.stringContaining('node 0: '),
      expect.stringContaining('wrong: allowed'),
    ])
  },
  TIMEOUT_MS,
)
