import type { IncomingHttpHeaders } from 'node:http'
import type { KeyAllotments } from '../../../../insight/allotments/key-allotments.ts'
import {
  type Explanation,
  explain,
  type RuleExplanation,
} from '../../../../insight/keys/explanation.ts'
import type { KeyRefusals } from '../../../../insight/keys/refusals/key-refusals.ts'
import { findRefusingLimit } from '../../../../insight/keys/refusing-limit.ts'
import { findKeyInUse, type LimitsOfKey } from '../../../../insight/keys/tiers-of-key.ts'
import type { RuleAnswer, RuleCheckResult } from '../../../../rules/evaluation/rule-answer.ts'
import type { Checks } from '../../../../runtime/checks/checks.ts'
import type { Status } from '../../../../runtime/status/status.ts'
import { checkContext, toCheckInput, toRuleCheck, withSteps } from './check-input.ts'
import type { SingleCheck } from './check-schema.ts'

export interface ExplanationSources {
  readonly status: Pick<Status, 'book' | 'cluster' | 'inspect' | 'nowMs'>
  readonly checks: Checks
  readonly keyRefusals: Pick<KeyRefusals, 'find'> | undefined
  readonly keyAllotments: Pick<KeyAllotments, 'find'> | undefined
}

/** Runs a check. It gets a signal if the node holds it until its turn. */
export type RunCheck = (signal?: AbortSignal) => ReturnType<Checks['check']>

/** Adds the steps of a joint check, and the explanation if the check asks for one. */
export function withDetails(
  { status }: ExplanationSources,
  body: SingleCheck | undefined,
  result: RuleCheckResult,
): RuleCheckResult {
  if (body === undefined || result.type === 'rejected') return result
  const answer = 'all' in body ? withSteps(result) : result
  if (body.explain !== true) return answer
  return { ...answer, explain: explain(status, toCheckInput(body), answer) } as RuleCheckResult
}

/** A question is a check with `explain` and without cost, as `weir explain` sends it. */
export function isQuestion(body: SingleCheck): boolean {
  if (body.explain !== true) return false
  return 'all' in body ? body.all.every(({ cost }) => cost === 0) : body.cost === 0
}

/** Asks other nodes for the limits and reports of the key. A real check must not wait for these. */
export async function answerQuestion(
  sources: ExplanationSources,
  { body, headers }: { readonly body: SingleCheck; readonly headers: IncomingHttpHeaders },
  schedule: (run: RunCheck) => RuleCheckResult | Promise<RuleCheckResult>,
): Promise<RuleCheckResult> {
  const { checks } = sources
  const found = 'rule' in body ? await findKeyInUse(sources, toRuleCheck(body)) : undefined
  const result = await schedule((signal) => {
    const input = toCheckInput({ ...body, usage: true }, checkContext(headers, signal))
    if (found === undefined || !('rule' in input)) return checks.check(input)
    const completed = { ...input, key: found.key, tier: found.tier }
    const mayHaveOtherLimits = (found.noVerdict ?? found.limits) !== undefined
    return mayHaveOtherLimits
      ? checks.suppose(completed).then(refuseExcess)
      : checks.check(completed)
  })
  const explained = withDetails(sources, found ? { ...body, key: found.key } : body, result)
  await addReports(explained, sources, found)
  return explained
}

/** Adds to each explained rule how often it has refused the key, and who holds its allotments. */
async function addReports(
  explained: RuleCheckResult & { explain?: Explanation },
  { status, checks, keyRefusals, keyAllotments }: ExplanationSources,
  { tiers, limits, noVerdict }: LimitsOfKey = { tiers: [] },
): Promise<void> {
  if (explained.type === 'rejected') return
  const rules = explained.explain?.rules ?? []
  await Promise.all(
    rules.map(async (one, at) => {
      if (one.key === undefined) return
      const answer = explained.each?.[at] ?? explained
      const refusing = findRefusingLimit(status.book, answer, status.nowMs)
      const [refusals, allotments, cause] = await Promise.all([
        keyRefusals?.find(one.rule, one.key),
        keyAllotments?.find(one.hash),
        findCause(checks, answer, one.key),
      ])
      Object.assign(one, { refusals, parts: allotments }, cause, tiers.length > 0 && { tiers })
      Object.assign(one, { noVerdict, lastLimits: limits, refusing })
    }),
  )
}

/** A reading refuses nothing, but a check does if its key has used more than the limit. */
function refuseExcess(result: RuleCheckResult): RuleCheckResult {
  if (result.type === 'rejected' || !result.allowed) return result
  const { used = 0, limit, resetMs, matched } = result
  if (used <= limit || matched?.rule.mode === 'shadow') return result
  return { ...result, allowed: false, reason: 'over_limit', retryAfterMs: resetMs }
}

/** A check without cost is over the limit only if its key is blocked or owes tokens. */
async function findCause(
  checks: Checks,
  { rule, reason, retryAfterMs }: RuleAnswer,
  key: string,
): Promise<Pick<RuleExplanation, 'blockedForMs' | 'inDebtForMs'>> {
  if (reason !== 'over_limit') return {}
  const blockedForMs = await checks.blockedForMs(rule, key)
  if (blockedForMs === 0) return { inDebtForMs: retryAfterMs }
  const isDebtLonger = retryAfterMs > blockedForMs + BLOCK_QUESTION_MS_MAX
  return { blockedForMs, ...(isDebtLonger && { inDebtForMs: retryAfterMs }) }
}

/** The rest of a block shrinks by at most this between the check and the question about it. */
const BLOCK_QUESTION_MS_MAX = 1_000
