import { readFileSync } from 'node:fs'
import { describe, expect, onTestFinished, test } from 'vitest'
import { sampled } from '../support/quick-sample.ts'
import { CONNECTION_CASES, RLS_DEVIATIONS } from './rls-deviations.ts'
import {
  type RecordedAnswer,
  type RlsCase,
  type RlsCases,
  type RlsStep,
  RlsWorld,
} from './rls-world.ts'

// Answers recorded from envoyproxy/ratelimit. Each call must get the recorded answer, or the better
// one if there is one. `rls-deviations.ts` lists the exceptions.

const read = (name: string): RlsCases => {
  return JSON.parse(readFileSync(new URL(name, import.meta.url), 'utf8'))
}
const recorded = read('rls-cases.json')
const budgets = read('budget-cases.json')

async function play(testCase: RlsCase, cases = recorded): Promise<void> {
  const variables = cases.settings[testCase.settings ?? ''] ?? {}
  const world = await RlsWorld.of(testCase, cases, variables)
  try {
    for (const [index, step] of testCase.steps.entries()) {
      await playStep(world, step, `step ${index + 1}`)
    }
  } finally {
    world.close()
  }
}

async function playStep(world: RlsWorld, step: RlsStep, place: string): Promise<void> {
  const {
    call,
    times = 1,
    answers = [],
    better = [],
    files,
    loaded,
    better_loaded,
    counters,
  } = step
  if (step.next !== undefined) world.waitForNextSecond()
  if (files !== undefined) expect(await world.write(files), place).toBe(better_loaded ?? loaded)
  if (counters !== undefined) expect(await world.counters(), place).toEqual(counters)
  if (call === undefined) return
  for (let time = 0; time < times; time++) {
    const answer = await world.ask(call)
    const accepted = [answers[time], better[time]].filter((one) => one !== undefined)
    const matching = accepted.map((one) => expected(one, answer))
    if (!matching.some((one) => isEqual(answer, one))) {
      expect(answer, `${place}, call ${time + 1}`).toEqual(matching[0])
    }
  }
}

function isEqual(answer: object, other: object): boolean {
  try {
    expect(answer).toEqual(other)
    return true
  } catch {
    return false
  }
}

/** Replaces the ranges of times by the time in the answer, if it is in the range. */
function expected(one: RecordedAnswer, answer: object): object {
  const { statuses = [] } = answer as { statuses?: readonly { reset_s?: number }[] }
  const isDescribed = (status: { reset_s?: number | undefined }) => status.reset_s !== undefined
  const resets = statuses.filter(isDescribed).map(({ reset_s }) => `${reset_s}`)
  return {
    ...one,
    ...(one.statuses && {
      statuses: one.statuses.map(({ reset_s: range, ...status }, index) => {
        if (range === undefined) return status
        const reset = statuses[index]?.reset_s ?? -1
        return { ...status, reset_s: reset >= range[0] && reset <= range[1] ? reset : range }
      }),
    }),
    ...(one.response_headers && {
      response_headers: one.response_headers.map(([name, value]) => {
        return [name, value === '<reset_s>' ? expect.toBeOneOf(resets) : value]
      }),
    }),
  }
}

describe('answers of envoyproxy/ratelimit', () => {
  const exceptions = [...RLS_DEVIATIONS.keys(), ...CONNECTION_CASES]

  test.each(sampled(recorded.cases.filter(({ id }) => !exceptions.includes(id))))(
    '$id: $title',
    (one) => play(one),
  )

  test.each(budgets.cases.filter(({ id }) => !exceptions.includes(id)))('$id: $title', (one) =>
    play(one, budgets),
  )

  test.each([
    [6, 'OVER_LIMIT'],
    [10, 'OK'],
  ])('refused calls count against a limit that is raised to %i', async (raised, code) => {
    const files = (count: number) => ({
      'a.yaml': `{ domain: d, descriptors: [{ key: k, rate_limit: { unit: day, requests_per_unit: ${count} } }] }`,
    })
    const call = { domain: 'd', descriptors: [{ entries: [['k', 'x']] }] } as const
    const world = await RlsWorld.of({ config: files(3) }, recorded, {})
    onTestFinished(() => world.close())
    for (let sent = 0; sent < 6; sent++) await world.ask(call)
    await world.write(files(raised))
    expect(await world.ask(call)).toMatchObject({ code })
  })

  test('include every listed deviation', () => {
    const ids = new Set([...recorded.cases, ...budgets.cases].map(({ id }) => id))
    expect(exceptions.filter((id) => !ids.has(id))).toEqual([])
  })

  test.each([...RLS_DEVIATIONS])('the reference explains the difference of %s', (_, reason) => {
    const text = readFileSync(new URL('../../docs/applications/envoy.md', import.meta.url), 'utf8')
    expect(text).toContain(`| ${reason} |`)
  })
})
