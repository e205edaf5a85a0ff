import { isDeepStrictEqual } from 'node:util'
import { CommandError } from '../../../base/terminal/exit-code.ts'
import { shellWord } from '../../../base/terminal/shell-word.ts'
import { isBlock } from '../../../control/managed/blocks.ts'
import { expiryMsOf } from '../../../control/managed/later-limits.ts'
import { limitsText } from '../../../control/managed/views/limits-text.ts'
import type { PresentLimits } from '../../../insight/keys/present-limits.ts'
import type { LimitInput, LimitsInput } from '../../../rules/limits-input.ts'
import { parseRate } from '../../../rules/values/rate.ts'
import { requestOrFail } from '../../node-client.ts'
import { queryText } from '../../node-requests.ts'
import type { SelectionOptions } from './selection.ts'

/** The values of `--limits` and `--burst`. */
export interface LimitsOptions extends SelectionOptions {
  readonly limits: LimitsInput | { readonly rate: string }
  readonly burst?: number
}

/** What a change has to store. A list replaces all limits. A single rate changes one, and keeps the rest. */
export async function newLimits(
  options: LimitsOptions,
  expires?: string,
): Promise<{ readonly limits: LimitsInput; readonly billing_day?: string | undefined }> {
  const { admin, rule, key, tier, limits, burst } = options
  if (typeof limits === 'string' || !('rate' in limits)) return { limits: withBurst(limits, burst) }
  const edited = { ...limits, ...(burst !== undefined && { burst }) }
  // The node explains a wrong rate. After a block, no other limit applies.
  if (rateOf(edited) === undefined || isBlock([edited])) return { limits: [edited] }
  const path = `/api/v1/present-limits${queryText({ rule, key, tier })}`
  const present = (await requestOrFail(admin, { method: 'GET', path }, options)) as PresentLimits
  const { tiers = [], billing_day } = present
  if (present.isUnknown) {
    const message = `the checks of this key bring its limits, which are not known now: list all that shall apply, such as ${limitsFlag([edited])}`
    throw new CommandError(message, { exit: 'usage' })
  }
  const keepsSome = (one: LimitsInput) => {
    const list = countedLimits(one)
    return list.length > 1 || list.some((limit) => kindOf(limit) !== kindOf(edited))
  }
  if (present.limits === undefined && tiers.some((one) => keepsSome(one.limits))) {
    const names = tiers.map((one) => shellWord(one.tier)).join(', ')
    const message =
      key === undefined
        ? `this rule has the limits of its tiers: use --tier in place of --rule, with one of ${names}. To end all tiers and their other limits, give a list, such as ${limitsFlag([edited])}`
        : `the tier of this key is not known, so neither are its other limits: name it with --tier, as one of ${names}`
    throw new CommandError(message, { exit: 'usage' })
  }
  const before = countedLimits(present.limits)
  const after = withEdited(before, edited)
  if (key !== undefined) {
    assertNoCopiedZero(before, after)
    assertNothingProlonged(present, edited, expires)
  }
  return { limits: after, billing_day }
}

/** In a plan, a quota of 0 admits granted tokens. In the limits of a key, it is a block. */
function assertNoCopiedZero(before: readonly LimitInput[], after: readonly LimitInput[]): void {
  const zero = after.find((one) => before.includes(one) && rateOf(one)?.count === 0)
  if (zero === undefined) return
  const message = `a copy of ${zero.rate} would block this key, also with grants: give the key another tier, or list all limits that shall apply, such as ${limitsFlag(after.filter((one) => one !== zero))}`
  throw new CommandError(message, { exit: 'usage' })
}

/** All limits of a key end together. So an edit may outlast them only if it gives the same with the lasting ones. */
function assertNothingProlonged(
  { limits = [], lasting = [], expires: presentEnd }: PresentLimits,
  edited: LimitInput,
  expires: string | undefined,
): void {
  if (expiryMsOf({ expires }) <= expiryMsOf({ expires: presentEnd })) return
  const results = [limits, ...lasting].map((one) => withEdited(countedLimits(one), edited))
  const other = results.find((one) => !isDeepStrictEqual(one, results[0]))
  if (other === undefined && lasting.length > 0) return
  let remedy = 'list all limits that shall apply'
  if (lasting.length > 1) remedy = 'name its tier with --tier'
  else if (other) remedy = `end it now with a list of all limits, such as ${limitsFlag(other)}`
  const message = `this key has ${limitsText(limits)} only for a time, and the change would prolong that: add --until ${presentEnd}, so that both end together, or ${remedy}`
  throw new CommandError(message, { exit: 'usage' })
}

function limitsFlag(limits: readonly LimitInput[]): string {
  return `--limits ${shellWord(JSON.stringify(limits))}`
}

/**
 * The edited limit takes the place of the one with the same period, or else of the only one. It is
 * added if all are of another kind, so a rate never replaces a quota.
 */
function withEdited(present: readonly LimitInput[], edited: LimitInput): LimitInput[] {
  const [same, ...others] = present.filter((one) => periodOf(one) === periodOf(edited))
  if (same !== undefined && others.length === 0) {
    const { burst: _, ...settings } = same
    return present.map((one) => (one === same ? { ...settings, ...edited } : one))
  }
  if (present.every((one) => kindOf(one) !== kindOf(edited))) return [...present, edited]
  if (present.length === 1) return [edited]
  const example = limitsFlag([...present.slice(0, -1), edited, ...present.slice(-1)])
  const message = `--limits ${edited.rate} does not say which of these limits it replaces: ${limitsText(present)}. Use the period of one of them, or list all that shall apply, such as ${example}`
  throw new CommandError(message, { exit: 'usage' })
}

/** New limits take the place of a block in the rules. */
function countedLimits(limits: LimitsInput | undefined): readonly LimitInput[] {
  return typeof limits === 'object' && !isBlock(limits) ? limits : []
}

function kindOf(limit: LimitInput): 'rate' | 'quota' | 'permits' {
  const rate = rateOf(limit)
  if (rate === undefined) return 'permits'
  return 'unit' in rate ? 'quota' : 'rate'
}

function periodOf(limit: LimitInput): string | number | undefined {
  const rate = rateOf(limit)
  return rate && ('unit' in rate ? rate.unit : rate.periodMs)
}

function rateOf({ rate }: LimitInput) {
  const parsed = typeof rate === 'string' ? parseRate(rate) : rate
  return parsed === undefined || 'code' in parsed ? undefined : parsed
}

function withBurst(limits: LimitsInput, burst: number | undefined): LimitsInput {
  if (burst === undefined) return limits
  const [limit, ...others] = typeof limits === 'string' ? [] : limits
  if (limit !== undefined && others.length === 0) return [{ ...limit, burst }]
  throw new CommandError('--burst needs a single rate in --limits', { exit: 'usage' })
}
