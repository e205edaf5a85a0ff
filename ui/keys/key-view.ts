import { printable } from '../../src/base/terminal/printable.ts'
import { waitText } from '../../src/base/terminal/wait-text.ts'
import {
  type AllotmentOfKey,
  allotmentText,
} from '../../src/insight/allotments/allotment-of-key.ts'
import { NO_VERDICT_CAUSES, type NoVerdict } from '../../src/insight/keys/no-verdict.ts'
import type { RefusalsOfKey } from '../../src/insight/keys/refusals/key-refusals.ts'
import type { RefusingLimit } from '../../src/insight/keys/refusing-limit.ts'
import type { KeyInspection, LimitInspection } from '../../src/runtime/node-api.ts'
import { type ApiClient, ApiError, errorText } from '../api/api-client.ts'
import { confirm } from '../dom/confirmation.ts'
import { byId, type Child, element, isolated, setText } from '../dom/element.ts'
import { dateAndTime, listed, percent, plural, whereText, wholeNumber } from '../dom/numbers.ts'
import { KeyInput } from './key-input.ts'
import type { UsageView } from './usage-view.ts'

interface InspectedKey extends KeyInspection {
  readonly refusals: RefusalsOfKey
  /** Of `limits`, and then of those in the region. */
  readonly usage?: readonly { readonly used: number; readonly granted?: number }[]
  readonly tiers?: readonly { readonly tier: string; readonly assumed?: true }[]
  readonly possibleTiers?: readonly string[]
  readonly noVerdict?: NoVerdict
  readonly refusing?: RefusingLimit
  readonly blockedForMs?: number
  readonly lastLimits?: unknown
  readonly parts?: readonly AllotmentOfKey[]
  /** Present if the limits were set at run time. */
  readonly change?: { readonly author: string; readonly reason: string; readonly changed: string }
}

/** A key of a rule. */
export interface SelectedKey {
  readonly rule: string
  readonly key: string
}

interface ResetAnswer {
  readonly counted: boolean
  readonly missingRegions?: readonly string[]
  readonly advice?: string
}

type ListedKey = Partial<SelectedKey> & { readonly count: number }

/** Explains one key: who decides it, and how many tokens it has in use. */
export class KeyView {
  readonly #api: ApiClient
  readonly #usage: UsageView
  readonly #rule = byId<HTMLSelectElement>('key-rule')
  readonly #key = new KeyInput(byId<HTMLInputElement>('key-key'))
  readonly #tier = byId<HTMLSelectElement>('key-tier')
  #selected: SelectedKey | undefined
  #shown: InspectedKey | undefined
  #listed: readonly ListedKey[] = []
  #missing: readonly string[] = []

  constructor(api: ApiClient, usage: UsageView) {
    this.#api = api
    this.#usage = usage
    this.#tier.addEventListener('change', () => void this.refresh())
    byId('key-reset').addEventListener('click', () => void this.#reset())
    byId('key-form').addEventListener('submit', (event) => {
      event.preventDefault()
      this.select({ rule: this.#rule.value, key: this.#key.value })
    })
  }

  get selected(): SelectedKey | undefined {
    return this.#selected
  }

  /** Shows a key until the user selects one. */
  suggest(suggested: SelectedKey): void {
    const isUntouched = this.#key.value === '' && document.activeElement !== byId('key-key')
    if (this.#selected === undefined && isUntouched) this.select(suggested)
  }

  /**
   * The refusals in the list of top keys, and the nodes that they lack. A key that is listed there
   * shows the same figure here.
   */
  setListedRefusals(listed: readonly ListedKey[], missing: readonly string[]): void {
    this.#missing = missing
    this.#listed = listed
    if (this.#shown !== undefined) this.#showRefusals(this.#shown)
  }

  select(selected: SelectedKey): void {
    if (selected.rule !== this.#selected?.rule || selected.key !== this.#selected.key)
      this.#tier.value = ''
    this.#selected = selected
    setText(byId('key-reset-result'), '')
    this.#rule.value = selected.rule
    this.#key.value = selected.key
    void this.refresh()
  }

  /** Shows the present counts. Never rejects. */
  async refresh(): Promise<void> {
    const selected = this.#selected
    if (selected === undefined) return
    void this.#usage.refresh(selected.rule, selected.key)
    // In a path, browsers and proxies would change some keys, such as `..`.
    const query = new URLSearchParams({ rule: selected.rule, key: selected.key })
    const tier = this.#tier.value
    if (tier !== '') query.set('tier', tier)
    const isWanted = () => selected === this.#selected && tier === this.#tier.value
    try {
      const inspection = await this.#api.request<InspectedKey>(`debug?${query}`)
      if (isWanted()) this.#show(inspection)
    } catch (error) {
      if (!isWanted()) return
      // The rules may have lost the tier.
      if (error instanceof ApiError && error.status === 400) this.#tier.value = ''
      byId('key-result').hidden = true
      setText(byId('key-error'), errorText(error))
    }
  }

  /** Never rejects. */
  async #reset(): Promise<void> {
    if (this.#shown === undefined) return
    const { rule, key } = this.#shown
    const isConfirmed = await confirm({
      heading: 'Reset the usage of this key?',
      consequences: [
        `Key ${JSON.stringify(key)} of rule ${rule} gets all its tokens back.`,
        'That includes quotas, so invoices will lack this usage. It cannot be undone.',
      ],
      action: 'Reset it',
    })
    if (!isConfirmed) return
    const request = { method: 'POST', body: { rule, key } } as const
    const text = await this.#api
      .request<ResetAnswer>('../../v1/reset', request)
      .then(resetText, errorText)
    setText(byId('key-reset-result'), printable(text))
    await this.refresh()
  }

  #show(inspection: InspectedKey): void {
    const { key, rule, noVerdict, possibleTiers = [] } = inspection
    this.#shown = inspection
    setText(byId('key-error'), '')
    byId('key-result').hidden = false
    setText(byId('key-name'), printable(key))
    setText(byId('key-of-rule'), rule)
    setText(byId('key-why'), whyText(inspection))
    this.#showRefusals(inspection)
    this.#showTiers(possibleTiers)
    setText(byId('key-decider'), deciderText(inspection))
    setText(byId('key-source'), ...sourceParts(inspection, this.#tier.value !== ''))
    const uses = noVerdict
      ? noVerdict.use.map((line) => element('li', {}, line))
      : allLimits(inspection).map(limitItem)
    byId('key-limits').replaceChildren(...uses)
  }

  #showRefusals({ rule, key, refusals, shadow }: InspectedKey): void {
    const { count } = this.#listed.find((one) => one.rule === rule && one.key === key) ?? refusals
    setText(byId('key-refusals'), refusalsText({ ...refusals, count }, this.#missing, shadow))
  }

  #showTiers(tiers: readonly string[]): void {
    byId('key-tiers').hidden = tiers.length === 0
    const values = ['', ...tiers]
    // New options would close the list while it is open.
    if (Array.from(this.#tier.options, ({ value }) => value).join() === values.join()) return
    this.#tier.replaceChildren(
      ...values.map((value) => element('option', { value }, value || 'not named')),
    )
  }
}

function resetText({ counted, missingRegions = [], advice }: ResetAnswer): string {
  return [
    counted ? 'The key has all its tokens again.' : 'Nothing was counted, so nothing has changed.',
    ...(missingRegions.length > 0 ? [`Not confirmed in ${listed(missingRegions)}.`] : []),
    ...(advice === undefined ? [] : [`But ${advice}`]),
  ].join(' ')
}

function limitItem({ limit, level }: LimitInspection): Element {
  const capacity = capacityOf(limit)
  const used = element('span', { class: 'part' })
  used.style.width = `${100 * Math.min(1, level / capacity)}%`
  const use = `${wholeNumber(level)} of ${plural(capacity, 'token')} in use`
  return element(
    'li',
    {},
    element(
      'div',
      { class: 'use' },
      element('strong', {}, limit),
      element('span', { class: level >= capacity ? 'used-up' : '' }, use),
    ),
    element('div', { class: 'bar', 'aria-hidden': 'true' }, used),
  )
}

/** Also the limits per region, which say so in their text. */
function allLimits({
  limits,
  perRegion,
  inRegion,
  usage,
}: InspectedKey): readonly LimitInspection[] {
  const marked = (one: LimitInspection) => ({ ...one, limit: `${one.limit} per region` })
  const all = perRegion ? limits.map(marked) : [...limits, ...(inRegion?.limits ?? []).map(marked)]
  // The usage comes from the owner. In a large cluster, the asked node may have no counts of the key.
  return all.map((one, index) => ({ ...one, level: usage?.[index]?.used ?? one.level }))
}

/** The tokens that a limit allows at once, from its text: `100/m burst 20`, `30/h sliding-window`. */
function capacityOf(limit: string): number {
  const [, burst] = / burst (\d+)/.exec(limit) ?? []
  return Number(burst ?? /^\d+/.exec(limit)?.[0] ?? 0)
}

/** Why the key is refused, or is not. */
function whyText(inspection: InspectedKey): string {
  const { blocked, blockedForMs, refusing, shadow, expires, noVerdict } = inspection
  const limits = allLimits(inspection)
  if (shadow) return 'The rule is in shadow mode: it refuses nothing.'
  if (noVerdict) {
    const remedy = noVerdict.cause === 'tier' ? ' Choose it below.' : ''
    return `No verdict: ${NO_VERDICT_CAUSES[noVerdict.cause]}.${remedy}`
  }
  const until = expires === undefined ? '' : ` until ${dateAndTime(expires)}`
  if (blocked) return `Blocked${until}: every check is refused.`
  if (limits.length === 0) return `No limit${until}: nothing is counted.`
  if (blockedForMs && blockedForMs > (refusing?.waitMs ?? 0))
    return `Blocked after a refusal, for another ${waitText(blockedForMs)}.`
  if (refusing !== undefined)
    return `It has used up its limit of ${refusing.rate}. The next check fits in ${waitText(refusing.waitMs)}.`
  const isLow = limits.some(({ limit, level }) => level >= 0.9 * capacityOf(limit))
  // A fast bucket refills a few tokens between two refusals.
  const left = isLow ? 'It has almost used up its limit.' : 'It has tokens left.'
  return left + shareText(inspection)
}

/** In a split, a key can be refused although it has tokens left. */
function shareText({ partition }: InspectedKey): string {
  if (partition === undefined || partition.weight === 1) return ''
  const when = partition.policy === 'fair' ? ' once the key has run into it' : ''
  return ` But because of the split, this side admits only ${percent(partition.weight)} of the limit${when}.`
}

function refusalsText(refusals: RefusalsOfKey, missing: readonly string[], shadow = false): string {
  const { count, minutes, since, last } = refusals
  if (count === 0) return last === undefined ? '' : `Last refused ${dateAndTime(last)}.`
  const what = shadow ? 'The rule would have refused' : 'Refused'
  const start = since === undefined ? '' : ` Refusals began ${dateAndTime(since)}.`
  const where = missing.length === 0 ? '' : `, ${whereText(missing)}`
  return `${what} ${plural(count, 'check')} in the last ${minutes} minutes${where}.${start}`
}

function deciderText({ owners, perRegion, inRegion, parts }: InspectedKey): string {
  const [owner, ...others] = owners
  if (owner === undefined) return ''
  const next = others.slice(0, 2)
  const successors = next.length === 0 ? '' : ` If it fails: ${next.join(', then ')}.`
  const holders = parts === undefined ? '' : ` Allotments: ${listed(parts.map(allotmentText))}.`
  const [near] = inRegion?.owners ?? []
  const besides = near === undefined ? '' : ` ${near} decides the limits of this region.`
  const where = perRegion ? ' in this region' : ''
  return `${owner} decides${where}.${successors}${printable(holders)}${besides}`
}

function sourceParts(inspection: InspectedKey, isTierNamed: boolean): Child[] {
  const { tier, tiers = [], override, change, rollout, usage = [] } = inspection
  if (inspection.noVerdict) return []
  if (inspection.lastLimits) return ['Limits from its last check.']
  const doubt = tiers.length > 0 || isTierNamed ? '' : ', unless its checks name another'
  const what = [
    ...(tier === undefined
      ? []
      : [`tier ${tier}${tiers[0]?.assumed ? ', as in its last check' : doubt}`]),
    ...tiers.slice(1).map((other) => `also counted in tier ${other.tier}`),
    ...(override === undefined ? [] : [`override for ${override}`]),
    ...(rollout?.canary ? ['limits that are tried first'] : []),
    ...usage.flatMap(({ granted }) => (granted ? `${plural(granted, 'extra token')} granted` : [])),
  ]
  const from = what.length === 0 ? '' : ` (${listed(what)})`
  if (change === undefined) return ['Limits from the rules file', isolated(from), '.']
  const { author, reason, changed } = change
  return [
    'Limits set',
    ...(author === '' ? [] : [' by ', isolated(author)]),
    ` at run time, ${dateAndTime(changed)}`,
    isolated(from),
    ...(reason === '' ? [] : [': ', isolated(reason)]),
  ]
}
