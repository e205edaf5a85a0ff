import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { type RlsCase, type RlsCases, RlsWorld } from '../../conformance/rls-world.ts'

const recorded: RlsCases = JSON.parse(
  readFileSync(new URL('../../conformance/rls-cases.json', import.meta.url), 'utf8'),
)

/** What rules cannot express. */
const DIFFERENT: ReadonlyMap<string, string> = new Map([
  ['name-01', 'rules do not replace each other'],
  ['over-01', 'no rule selects the descriptor'],
  ['over-04', 'no rule selects the descriptor'],
  ['over-05', 'no rule selects the descriptor'],
  ['head-03', 'no rule selects the descriptor'],
  ['quota-01', 'a rule in shadow mode never refuses'],
  ['shadow-05', 'a rule in shadow mode never refuses'],
  ['multi-02', 'with rules, a refused call takes nothing'],
  ['hits-02', 'with rules, a refused call takes nothing'],
  ['hits-04', 'with rules, a refused call takes nothing'],
])

/** Which calls are allowed, and which of their descriptors. */
async function decisionsOf(testCase: RlsCase, isConverted: boolean): Promise<object[]> {
  const variables = recorded.settings[testCase.settings ?? ''] ?? {}
  const world = await RlsWorld.of(testCase, recorded, variables, isConverted)
  const decisions: object[] = []
  for (const { call, times = 1 } of testCase.steps) {
    for (let time = 0; call !== undefined && time < times; time++) {
      const answer: { code?: string; statuses?: { code: string }[] } = await world.ask(call)
      decisions.push({ call, code: answer.code, codes: answer.statuses?.map(({ code }) => code) })
    }
  }
  world.close()
  return decisions
}

describe('the rules that `weir rules convert` prints', () => {
  const cases = recorded.cases.filter(({ id, config, steps }) => {
    return typeof config === 'string' && steps.some(({ call }) => call) && !DIFFERENT.has(id)
  })

  test.each(cases)('decide like the configuration: $id', async (one) => {
    expect(await decisionsOf(one, true)).toEqual(await decisionsOf(one, false))
  })
})
