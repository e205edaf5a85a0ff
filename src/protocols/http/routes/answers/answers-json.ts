import type { RuleAnswer, RuleCheckResult } from '../../../../rules/evaluation/rule-answer.ts'

export type Serialiser = (value: object) => string

/**
 * Returns the results as a JSON array, in their order. Most answers of one batch and one owner differ
 * only in three numbers. The text around these numbers is written once, which takes a third of the
 * time of `json.answer`.
 */
export function answersJson(
  results: readonly RuleCheckResult[],
  json: { readonly answer: Serialiser; readonly rejected: Serialiser },
): string {
  // One growing string. Joining a list of strings would copy each twice.
  let list = ''
  const frames = new Map<string, AnswerFrame>()
  for (const result of results) {
    if (list !== '') list += ','
    if (result.type === 'rejected') {
      list += json.rejected({ error: { code: result.code, detail: result.detail } })
    } else if (
      'explain' in result ||
      'steps' in result ||
      (result.used ?? result.usage) !== undefined
    )
      list += json.answer(result)
    else {
      let frame = frames.get(result.owner)
      if (frame === undefined || !differOnlyInNumbers(result, frame.answer)) {
        frame = frameOf(result)
        frames.set(result.owner, frame)
      }
      const { remaining, retryAfterMs, resetMs } = result
      list += `${frame.start}${remaining},"retryAfterMs":${retryAfterMs},"resetMs":${resetMs}${frame.end}`
    }
  }
  return `[${list}]`
}

/** The JSON of an answer without its three numbers. */
interface AnswerFrame {
  readonly answer: RuleAnswer
  readonly start: string
  readonly end: string
}

function frameOf(answer: RuleAnswer): AnswerFrame {
  const { allowed, rule, limit, reason, decidedBy, consistency } = answer
  const { overshootBound, weight, owner, node, delayMs, adapt, permit, blockedByPlan } = answer
  const end = {
    reason,
    decidedBy,
    consistency,
    overshootBound,
    weight,
    owner,
    node,
    delayMs,
    adapt,
    permit,
    blockedByPlan,
  }
  return {
    answer,
    start: `{"allowed":${allowed},"rule":${JSON.stringify(rule)},"limit":${limit},"remaining":`,
    end: `,${JSON.stringify(end).slice(1)}`,
  }
}

/** Whether the answers differ only in `remaining`, `retryAfterMs` and `resetMs`. */
export function differOnlyInNumbers(one: RuleAnswer, other: RuleAnswer): boolean {
  return (
    one.owner === other.owner &&
    one.allowed === other.allowed &&
    one.rule === other.rule &&
    one.limit === other.limit &&
    one.reason === other.reason &&
    one.decidedBy === other.decidedBy &&
    one.consistency === other.consistency &&
    one.overshootBound === other.overshootBound &&
    one.weight === other.weight &&
    one.node === other.node &&
    one.delayMs === other.delayMs &&
    one.adapt === other.adapt &&
    one.permit === other.permit &&
    one.blockedByPlan === other.blockedByPlan
  )
}

export type Columns = {
  readonly [Field in
    | 'allowed'
    | 'limit'
    | 'remaining'
    | 'retryAfterMs'
    | 'resetMs'
    | 'reason'
    | 'decidedBy'
    | 'consistency']: RuleAnswer[Field][]
} & { delayMs?: number[]; permit?: boolean[] }

/** `toColumns` as JSON. */
export function columnsJson(results: readonly RuleCheckResult[]): string {
  const columns = Object.entries(toColumns(results))
  return `{${columns.map(([name, values]) => `"${name}":${columnJson(values)}`).join()}}`
}

/**
 * Returns the answers as columns: one array for each field that a client may act on, with one
 * element for each answer. `delayMs` is included if any answer has one, because its rule shapes
 * traffic. Likewise `permit`.
 *
 * @throws Error for a rejected check, which has no place in the columns.
 */
export function toColumns(results: readonly RuleCheckResult[]): Columns {
  const allowed: boolean[] = []
  const limit: number[] = []
  const remaining: number[] = []
  const retryAfterMs: number[] = []
  const resetMs: number[] = []
  const reason: Columns['reason'] = []
  const decidedBy: Columns['decidedBy'] = []
  const consistency: Columns['consistency'] = []
  let isShaped = false
  let hasPermit = false
  // Arrays that grow by `push` are packed, and V8 serialises packed arrays faster.
  for (const result of results) {
    if (result.type === 'rejected')
      throw new Error(`a rejected check has no answer: ${result.detail}`)
    allowed.push(result.allowed)
    limit.push(result.limit)
    remaining.push(result.remaining)
    retryAfterMs.push(result.retryAfterMs)
    resetMs.push(result.resetMs)
    reason.push(result.reason)
    decidedBy.push(result.decidedBy)
    consistency.push(result.consistency)
    isShaped ||= result.delayMs !== undefined
    hasPermit ||= result.permit === true
  }
  const columns: Columns = {
    allowed,
    limit,
    remaining,
    retryAfterMs,
    resetMs,
    reason,
    decidedBy,
    consistency,
  }
  if (isShaped) columns.delayMs = results.map(delayOf)
  if (hasPermit) columns.permit = results.map((one) => 'permit' in one && one.permit === true)
  return columns
}

type ColumnValues = readonly (boolean | number | string)[]

/** Denied checks, and those of rules that do not shape, have no delay. */
function delayOf(result: RuleCheckResult): number {
  return result.type === 'answer' ? (result.delayMs ?? 0) : 0
}

/**
 * Most columns have the same value for all keys. Repeating its text takes half the time of
 * `JSON.stringify`.
 */
function columnJson(values: ColumnValues): string {
  const [first] = values
  if (!values.every((value) => value === first)) return JSON.stringify(values)
  const text = JSON.stringify(first)
  return `[${text}${`,${text}`.repeat(values.length - 1)}]`
}
