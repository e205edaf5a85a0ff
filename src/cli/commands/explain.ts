import { CARRIER, CORRECTOR } from '../../../crdt/node-id.ts'
import { SUMMARY_NAME } from '../../../crdt/summary.ts'
import { countText } from '../../base/terminal/count-text.ts'
import { CommandError, type ExitCode } from '../../base/terminal/exit-code.ts'
import type { OutputFormat } from '../../base/terminal/output.ts'
import type { Terminal } from '../../base/terminal/terminal.ts'
import { waitText } from '../../base/terminal/wait-text.ts'
import { allotmentText } from '../../insight/allotments/allotment-of-key.ts'
import type {
  Explanation,
  LimitExplanation,
  RuleExplanation,
} from '../../insight/keys/explanation.ts'
import { NO_VERDICT_CAUSES, type NoVerdict } from '../../insight/keys/no-verdict.ts'
import type { RefusalsOfKey } from '../../insight/keys/refusals/key-refusals.ts'
import type { Mode } from '../../rules/definition.ts'
import type { LimitsInput } from '../../rules/limits-input.ts'
import type { PartitionInspection } from '../../runtime/node-api.ts'
import type { AccessOptions } from '../node-client.ts'
import { requestObject } from '../node-requests.ts'

/** Either a rule and a key, or the facts of a request. */
interface ExplainCommandOptions extends AccessOptions {
  readonly url: string
  readonly rule?: string | undefined
  readonly key?: string | undefined
  readonly descriptor: ReadonlyMap<string, string>
  readonly header: ReadonlyMap<string, string>
  readonly method?: string | undefined
  readonly path?: string | undefined
  readonly host?: string | undefined
  readonly ip?: string | undefined
  readonly domain?: string | undefined
  readonly limits?: LimitsInput | undefined
  readonly output: OutputFormat
}

export const ASSUMED_TIER = 'the tier is assumed: give --descriptor if the key has another one'
const LAST_LIMITS = 'the limits are those of its last check: give --limits if the key has others'

/** Why there is no verdict, and how to get one. */
export function noVerdictText({ cause, tierFrom = '' }: NoVerdict): string {
  const [, name] = /^\{descriptor\.([^{}]+)\}$/.exec(tierFrom) ?? []
  const remedies = {
    tier: name
      ? `: name it with --descriptor ${name}=TIER`
      : `: give weir explain a request with ${tierFrom}, in place of --rule and --key`,
    limits: ': name them with --limits',
    application: '',
  }
  return `${NO_VERDICT_CAUSES[cause]}${remedies[cause]}`
}

/** `weir explain`: explains the decision about a request, with the counts. It takes no tokens. */
export async function explain(
  options: ExplainCommandOptions,
  terminal: Terminal,
): Promise<ExitCode> {
  const { output } = options
  const answer = await requestExplained(options)
  if (output === 'json') {
    terminal.print(JSON.stringify(answer))
    return 'ok'
  }
  const { rules, unmatched } = answer.explain
  for (const rule of rules) {
    for (const line of ruleLines(rule, terminal)) terminal.print(line)
  }
  for (const { rule, detail } of unmatched) {
    terminal.print(`rule ${rule}   no match: ${JSON.stringify(detail)}`)
  }
  for (const line of decisionLines(answer)) terminal.print(line)
  return 'ok'
}

/** Asks again if the node says that the checks of the key bring their own limits. */
async function requestExplained(options: ExplainCommandOptions): Promise<ExplainedAnswer> {
  const body = requestBody(options)
  const ask = (more = {}) => {
    const request = { method: 'POST', path: '/v1/check', body: { ...body, ...more } } as const
    return requestObject<ExplainedAnswer>(options.url, request, options, 'explain')
  }
  const first = await ask()
  const { lastLimits, noVerdict } = first.explain.rules[0] ?? {}
  if (lastLimits === undefined || noVerdict !== undefined) return first
  const second = await ask({ limits: lastLimits })
  Object.assign(second.explain.rules[0] ?? {}, { lastLimits })
  return second
}

function requestBody(options: ExplainCommandOptions): object {
  const { rule, key, descriptor, header, method, path, host, ip, domain, limits } = options
  const base = { cost: 0, explain: true, descriptors: Object.fromEntries(descriptor), limits }
  if (rule !== undefined || key !== undefined) {
    if (rule !== undefined && key !== undefined) return { ...base, rule, key }
    throw new CommandError('--rule and --key belong together: give both or neither', {
      exit: 'usage',
    })
  }
  return { ...base, method, path, host, ip, domain, headers: Object.fromEntries(header) }
}

function ruleLines(rule: RuleExplanation, terminal: Terminal): string[] {
  const { tier, override, change, rollout, owners, partition, limits, inRegion, parts } = rule
  const owner = owners.length === 0 ? 'not counted' : ownerText(owners, rule.perRegion)
  const subject =
    rule.missing === undefined ? `key ${JSON.stringify(rule.key ?? '')}` : `no ${rule.missing}`
  const heading = `rule ${rule.rule}   MATCH   ${subject}`
  const refusals = rule.refusals === undefined ? [] : refusalLines(rule.refusals, rule.mode)
  // Counts in several tiers are facts, so they are shown in full.
  if (rule.noVerdict !== undefined && (rule.tiers?.length ?? 0) < 2) {
    return [
      terminal.bold(owners.length === 0 ? heading : `${heading}   ${owner}`),
      ...refusals,
      ...rule.noVerdict.use.map((line) => `  ${line}`),
      ...causeLines(rule),
    ]
  }
  const details = [
    ...(tier === undefined ? [] : [`tier ${tier}`]),
    ...(override === undefined ? [] : [overrideText(override)]),
    ...(change === undefined ? [] : [changeText(change)]),
    ...(rollout?.canary ? ['new limits of a rollout'] : []),
    ...(rule.mode === 'shadow' ? ['in shadow mode'] : []),
  ]
  return [
    terminal.bold(`${heading}   ${owner}`),
    ...(details.length === 0 ? [] : [`  ${details.join(', ')}`]),
    ...otherTierLines(rule),
    ...(rule.lastLimits ? [`  ${LAST_LIMITS}`] : []),
    ...(rule.adapt?.text === undefined ? [] : [`  ${rule.adapt.text}`]),
    ...refusals,
    ...limits.map((limit) => `  ${limitText(limit, rule.perRegion)}`),
    ...(parts === undefined ? [] : [`  parts: ${parts.map(allotmentText).join(', ')}`]),
    ...(inRegion?.limits ?? []).map((limit) => `  ${limitText(limit, true)}`),
    ...(inRegion?.owners.length ? [`  ${ownerText(inRegion.owners, true)}`] : []),
    ...(partition === undefined || partition.weight === 1 ? [] : [`  ${partitionText(partition)}`]),
    ...causeLines(rule),
    // With cost 0 a rule normally allows the request, and the remaining tokens say more than the
    // reason.
    ...(rule.reason === 'under_limit' ? [] : [`  reason ${rule.reason}`]),
  ]
}

function causeLines(rule: RuleExplanation): string[] {
  const { blockedForMs, inDebtForMs, refusing, tier, noVerdict } = rule
  const reach = tier === undefined ? '' : ', in all tiers'
  return [
    ...(blockedForMs
      ? [`  blocked after a refusal for another ${waitText(blockedForMs)}${reach}`]
      : []),
    ...(inDebtForMs && !noVerdict
      ? [`  in debt: the key owes tokens for another ${waitText(inDebtForMs)}`]
      : []),
    ...(refusing && !noVerdict && rule.mode !== 'shadow'
      ? [`  ${refusing.rate} is used up: the next check fits in ${waitText(refusing.waitMs)}`]
      : []),
  ]
}

function otherTierLines({ tier: shown, tiers = [] }: RuleExplanation): string[] {
  return tiers.flatMap(({ tier, remaining, limit, assumed }) => {
    if (assumed) return [`  ${ASSUMED_TIER}`]
    return tier === shown ? [] : [`  also counted in tier ${tier}: ${remaining} of ${limit} left`]
  })
}

function ownerText([owner]: readonly string[], isPerRegion = false): string {
  return isPerRegion ? `owner in this region ${owner}` : `owner ${owner}`
}

function refusalLines({ count, minutes, since, last }: RefusalsOfKey, mode: Mode): string[] {
  if (count === 0) return last === undefined ? [] : [`  last refused ${last}`]
  const what = mode === 'shadow' ? 'would have been refused' : 'refused'
  const start = since === undefined ? '' : `, since ${since}`
  return [`  ${what} ${countText(count, 'time')} in the last ${minutes} minutes${start}`]
}

function overrideText({ key, expires, reason }: NonNullable<RuleExplanation['override']>): string {
  const more = [
    ...(expires === undefined ? [] : [`expires ${expires}`]),
    ...(reason === undefined ? [] : [JSON.stringify(reason)]),
  ]
  return `override ${JSON.stringify(key)}${more.length === 0 ? '' : ` (${more.join('; ')})`}`
}

function changeText({ author, reason, changed }: NonNullable<RuleExplanation['change']>): string {
  const by = author === '' ? '' : ` by ${JSON.stringify(author)}`
  return `set at run time${by}, ${changed}${reason === '' ? '' : `: ${JSON.stringify(reason)}`}`
}

function limitText({ limit, inUse, nodes }: LimitExplanation, isPerRegion = false): string {
  const shares = nodes.map(({ node, tokens, heardMsAgo }) => {
    if (heardMsAgo === 0 || [CARRIER.node, CORRECTOR.node, SUMMARY_NAME].includes(node))
      return `${node} ${tokens}`
    const age = heardMsAgo === null ? 'no message yet' : `heard ${heardMsAgo} ms ago`
    return `${node} ${tokens} (${age})`
  })
  const admitted = shares.length === 0 ? '' : `   recently admitted: ${shares.join(' + ')}`
  return `limit ${limit}${isPerRegion ? ' per region' : ''}   in use ${inUse}${admitted}`
}

function decisionLines(answer: ExplainedAnswer): string[] {
  const { allowed, reason, rule, remaining, limit, resetMs, consistency, overshootBound } = answer
  const wait = answer.retryAfterMs > 0 ? `, retry in ${waitText(answer.retryAfterMs)}` : ''
  const { noVerdict, blockedForMs, mode } = answer.explain.rules[0] ?? {}
  // Shadow mode and a block apply whatever the limits are. But the application ignores shadow mode.
  if (noVerdict && mode === 'shadow' && noVerdict.cause !== 'application')
    return ['=> ALLOW shadow']
  if (noVerdict && !blockedForMs) return [`=> UNKNOWN ${noVerdictText(noVerdict)}`]
  if (!allowed) return [`=> DENY ${reason} by ${rule}${reason === 'over_limit' ? wait : ''}`]
  if (rule === '') return ['=> ALLOW no_rule']
  const inShadow = answer.explain.rules.some(
    (explanation) => explanation.rule === rule && explanation.mode === 'shadow',
  )
  const decision = remaining > 0 || inShadow ? 'ALLOW' : 'DENY'
  const refill = resetMs === 0 ? '' : `, full again in ${waitText(resetMs)}`
  return [
    `=> ${decision} ${remaining} of ${limit} left of ${rule}${refill}; ${consistency}, overshoot bound ${overshootBound}`,
  ]
}

function partitionText({ policy, weight }: PartitionInspection): string {
  const percent = Math.round(100 * weight)
  const which = policy === 'fair' ? ' for a key that was refused, and all for other keys' : ''
  return `network split: this side may use ${percent} % of the limits${which} (${policy})`
}

interface ExplainedAnswer {
  readonly allowed: boolean
  readonly rule: string
  readonly reason: string
  readonly limit: number
  readonly remaining: number
  readonly retryAfterMs: number
  readonly resetMs: number
  readonly consistency: string
  readonly overshootBound: number
  readonly explain: Explanation
}
