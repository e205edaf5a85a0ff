import { CommandError } from '../../../base/terminal/exit-code.ts'
import { shellWord } from '../../../base/terminal/shell-word.ts'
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
): Promise<{ readonly limits: LimitsInput; readonly billing_day?: string | undefined }> {
  const { admin, rule, key, tier, limits, burst } = options
  if (typeof limits === 'string' || !('rate' in limits)) return { limits: withBurst(limits, burst) }
  const edited = { ...limits, ...(burst !== undefined && { burst }) }
  const rate = parseRate(limits.rate)
  // The node explains a wrong rate. A rate of 0 blocks, so no other limit applies.
  if ('code' in rate || (rate.count === 0 && 'periodMs' in rate)) return { limits: [edited] }
  const path = `/api/v1/present-limits${queryText({ rule, key, tier })}`
  const present = (await requestOrFail(admin, { method: 'GET', path }, options)) as PresentLimits
  const { tiers = [], billing_day } = present
  const hasSeveral = tiers.some((one) => typeof one.limits !== 'string' && one.limits.length > 1)
  if (present.limits === undefined && hasSeveral) {
    const message = `the tier of this key is not known, so neither are its other limits: name it, such as --tier ${shellWord(tiers[0]?.tier ?? '')}`
    throw new CommandError(message, { exit: 'usage' })
  }
  const list = typeof present.limits === 'object' ? present.limits : []
  return { limits: withEdited(list, edited), billing_day }
}

/** The edited limit takes the place of the one with the same period, or else of the only one. */
export function withEdited(present: readonly LimitInput[], edited: LimitInput): LimitInput[] {
  const [same, ...others] = present.filter((one) => periodOf(one) === periodOf(edited))
  if (same !== undefined && others.length === 0) {
    const { burst: _, ...settings } = same
    return present.map((one) => (one === same ? { ...settings, ...edited } : one))
  }
  if (present.length <= 1) return [edited]
  const example = shellWord(JSON.stringify([...present.slice(0, -1), edited, ...present.slice(-1)]))
  const message = `--limits ${edited.rate} does not say which of these limits it replaces: ${limitsText(present)}. Use the period of one of them, or list all that shall apply, such as --limits ${example}`
  throw new CommandError(message, { exit: 'usage' })
}

function periodOf({ rate }: LimitInput): string | number | undefined {
  const parsed = typeof rate === 'string' ? parseRate(rate) : rate
  if (parsed === undefined || 'code' in parsed) return undefined
  return 'unit' in parsed ? parsed.unit : parsed.periodMs
}

function withBurst(limits: LimitsInput, burst: number | undefined): LimitsInput {
  if (burst === undefined) return limits
  const [limit, ...others] = typeof limits === 'string' ? [] : limits
  if (limit !== undefined && others.length === 0) return [{ ...limit, burst }]
  throw new CommandError('--burst needs a single rate in --limits', { exit: 'usage' })
}
