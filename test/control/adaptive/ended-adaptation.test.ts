import { expect, test } from 'vitest'
import { FULL } from '../../../src/control/adaptive/controller/factor.ts'
import { RuleController } from '../../../src/control/adaptive/controller/rule-controller.ts'
import { NO_STATE } from '../../../src/control/adaptive/controller/shared-state.ts'

test('the percent of an ended adaptation does not return when the rule adapts again', () => {
  const create = () => new RuleController('shop', 0, { downToPercent: 50, errorsPercent: 5 })
  const [leader, other] = [create(), create()]
  const state = { ...NO_STATE, factor: { ...FULL, percent: 50 }, atMs: 1_000 }
  for (const node of [leader, other]) node.learn([{ state }], 1_000)
  leader.answer(other.hold('ended', 60_000, 1_100), 1_100)
  const news = leader.endRound([], 2_000)
  if (news !== undefined) other.answer(news, 2_000)
  other.hold('ended', 0, 2_100)
  expect(other.factorAt(2_100).percent).toBe(100)
})
