import { afterEach, expect, test, vi } from 'vitest'
import { exactAdmissions, exactInSplits } from '../../../../sim/checkers/limits/exact-word.ts'
import { AnswerBuilder } from '../../../../src/core/node/answer-builder.ts'
import { n1, n2, n3 } from '../../../support/core/nodes.ts'
import { FLOOD, stage } from '../stage.ts'

afterEach(() => vi.restoreAllMocks())

/** Changes every later answer of every node. */
function changeAnswers(change: object): void {
  const { build } = AnswerBuilder.prototype
  vi.spyOn(AnswerBuilder.prototype, 'build').mockImplementation(function (
    this: AnswerBuilder,
    ...args
  ) {
    return { ...build.apply(this, args), ...change }
  })
}

test('an exact answer behind a firewall that rejects is reported (50)', () => {
  const scene = stage(exactInSplits, {
    faults: [{ atMs: 10, type: 'split', sides: [[n1], [n2, n3]], rejectsAfterMs: 0 }],
    workload: [{ ...FLOOD, fromMs: 4_000 }],
  })
  scene.run(4_200)
  expect(scene.found).toEqual([])
  changeAnswers({ consistency: 'exact' })
  scene.run(50)
  expect(scene.found[0]).toMatch(/says exact for hot in the split/)
})

test('admissions above the limit are reported if they are called exact (50)', () => {
  const scene = stage(exactAdmissions)
  scene.run(200)
  changeAnswers({ allowed: true, consistency: 'degraded' })
  scene.run(100)
  expect(scene.found).toEqual([])
  vi.restoreAllMocks()
  changeAnswers({ allowed: true })
  scene.run(100)
  expect(scene.found[0]).toMatch(/tokens above limit 0/)
})
