import { readFileSync } from 'node:fs'
import { ROUNDING } from '../../../../sim/checkers/model/meter.ts'
import type { Rule } from '../../../../src/core/limiter/policy.ts'
import { boundOf } from './bounds.ts'
import { type KeyOutcome, LOGINS, RECOMMENDED } from './play.ts'
import type { SituationName } from './situations.ts'

export const PAGE = readFileSync(
  new URL('../../../../docs/reference/guarantees.md', import.meta.url),
  'utf8',
)

/** Each table follows the text that names its rule. */
const RULES: readonly (readonly [Rule, string])[] = [
  [RECOMMENDED, '`rate: 100/m`, `overshoot: 25%`'],
  [LOGINS, '`rate: 5/h`, `on_partition: share`'],
]

/** These have a second row, for a key that floods in the moments in which several pods can decide it. */
const FLOODED: readonly SituationName[] = ['a deployment', 'a lost zone', 'a split']

/** Where the page differs from the formulas or from a run, and which keys have exceeded a bound. */
export function mistakesOf(
  page: string,
  situation: SituationName,
  pods: number,
  outcomes: readonly KeyOutcome[],
): string[] {
  return RULES.flatMap(([rule, text]) => {
    const keys = outcomes.filter((one) => one.rule === rule)
    const ofKind = (kind: KeyOutcome['kind']) => keys.filter((one) => one.kind === kind)
    const { base, ofMoments } = boundOf(rule, situation, pods)
    const cell = (bound: number, kind: KeyOutcome['kind']) =>
      `${whole(bound)} (${whole(Math.max(...ofKind(kind).map(({ excess }) => excess)))})`
    const isRefused = [...ofKind('calm'), ...ofKind('honest')].some(({ refused }) => refused > 0)
    const cells: [row: string, column: string, expected: string][] = [
      [situation, `${pods} pods`, cell(base, 'greedy')],
      [situation, 'refuses within the limit', isRefused ? 'yes' : 'no'],
    ]
    if (FLOODED.includes(situation))
      cells.push([`${situation}, timed flood`, `${pods} pods`, cell(base + ofMoments, 'hostile')])
    if (situation === 'no fault') {
      const waits = `${waiting(ofKind('calm'))} / ${waiting(ofKind('greedy'))}`
      cells.push(['checks that wait: calm / greedy', `${pods} pods`, waits])
    }
    const wrongCells = cells.flatMap(([row, column, expected]) => {
      const found = cellOf(page, text, row, column)
      return found === expected ? [] : `${rule.name}, ${row}, ${column}: ${expected}, not ${found}`
    })
    const aboveBound = keys
      .filter((one) => one.excess > base + Math.min(ofMoments, one.sentInMoments) + ROUNDING)
      .map(({ key, excess }) => `${key} is ${whole(excess)} above its limit`)
    return [...wrongCells, ...aboveBound]
  })
}

function cellOf(page: string, text: string, row: string, column: string): string | undefined {
  const [, table = ''] = /\n\n((?:\|.*\n)+)/.exec(page.split(text)[1] ?? '') ?? []
  const [head = [], ...rows] = table.split('\n').map((line) => line.split(/ *\| */).slice(1))
  return rows.find(([name]) => name === row)?.[head.indexOf(column)]
}

function whole(requests: number): string {
  return Math.round(requests).toLocaleString('en-US')
}

function waiting(keys: readonly KeyOutcome[]): string {
  const sum = (field: 'waited' | 'answers') => keys.reduce((total, one) => total + one[field], 0)
  return `${Math.round((100 * sum('waited')) / sum('answers'))} %`
}
