import type { PresentLimits } from '../../src/insight/keys/present-limits.ts'
import type { LimitsInput } from '../../src/rules/limits-input.ts'
import { type ApiClient, errorText } from '../api/api-client.ts'
import { byId, element } from '../dom/element.ts'
import { dateAndTime } from '../dom/numbers.ts'
import { KeyInput } from '../keys/key-input.ts'
import type { SelectedKey } from '../keys/key-view.ts'
import { type LimitChanges, showResult } from './limit-changes.ts'
import { LimitRows } from './limit-rows.ts'

const HOUR_MS = 3_600_000
const BLOCKED = [{ rate: '0/s' }]
/** The limits of a key are seldom meant for ever. */
const SUGGESTED_HOURS = '24'
/** The present limits are read when the user has not typed for this time. */
const TYPING_MS = 200
const UNKNOWN_LIMITS =
  'The checks of this key bring its limits, which are not known now. Write all that shall apply.'

/** The form that sets limits. It begins with all present ones, so only what the user edits changes. */
export class LimitForm {
  readonly #api: ApiClient
  readonly #changes: LimitChanges
  readonly #form = byId<HTMLFormElement>('limit-form')
  readonly #rule = byId<HTMLSelectElement>('limit-rule')
  readonly #key = new KeyInput(byId<HTMLInputElement>('limit-key'))
  readonly #tier = byId<HTMLSelectElement>('limit-tier')
  readonly #hours = byId<HTMLSelectElement>('limit-hours')
  readonly #rows = new LimitRows()
  /** The limits with which the rows began, in JSON. */
  #shown: string | undefined
  /** When the present limits end. */
  #presentEnd: string | undefined
  #typingTimer: ReturnType<typeof setTimeout> | undefined
  #isSubmitting = false

  constructor(api: ApiClient, changes: LimitChanges) {
    this.#api = api
    this.#changes = changes
    this.#form.addEventListener('submit', (event) => {
      event.preventDefault()
      if (this.#isSubmitting) return
      this.#isSubmitting = true
      const { submitter } = event
      void this.#submit(submitter instanceof HTMLButtonElement ? submitter.value : 'set')
        .catch((error) => showResult('bad', errorText(error)))
        .finally(() => {
          this.#isSubmitting = false
        })
    })
    this.#rule.addEventListener('change', () => this.#onTarget(0))
    byId('limit-key').addEventListener('input', () => this.#onTarget(TYPING_MS))
    this.#tier.addEventListener('change', () => {
      showResult('note')
      void this.showPresent()
    })
    this.#showActions()
  }

  /** Prepares a change of the limits of a key. */
  edit({ rule, key }: SelectedKey): void {
    byId<HTMLDetailsElement>('limit-details').open = true
    this.#rule.value = rule
    this.#key.value = key
    this.#shown = undefined
    this.#onTarget(0)
    this.#rows.focus()
  }

  /** The tier of one customer says nothing about the next one. */
  #onTarget(afterMs: number): void {
    this.#tier.value = ''
    this.#rows.isLocked = true
    this.#showActions()
    clearTimeout(this.#typingTimer)
    this.#typingTimer = setTimeout(() => void this.showPresent(), afterMs)
  }

  /** Fills in the present limits. Edits stay if these are the same as before. Never rejects. */
  async showPresent(): Promise<void> {
    this.#rows.isLocked = true
    await this.#readPresent().catch((error) => {
      // A submit reads them again.
      this.#rows.isLocked = false
      showResult('bad', errorText(error))
    })
  }

  /** Undefined if the user has selected something else meanwhile. */
  async #readPresent(): Promise<PresentLimits | undefined> {
    const query = this.#query
    const present = await this.#api.request<PresentLimits>(`present-limits?${query}`)
    if (query !== this.#query) return undefined
    this.#showTiers(present)
    if (present.isUnknown) showResult('note', UNKNOWN_LIMITS)
    const text = JSON.stringify(present.limits ?? null)
    if (text !== this.#shown) this.#rows.show(present.limits)
    this.#showEnd(present)
    this.#shown = text
    this.#rows.isLocked = false
    return present
  }

  get #query(): string {
    const [rule, key, tier] = [this.#rule.value, this.#key.value, this.#tier.value]
    return `${new URLSearchParams({ rule, ...(key && { key }), ...(key && tier && { tier }) })}`
  }

  #showTiers({ tiers: all = [], tier }: PresentLimits): void {
    const tiers = this.#key.value === '' ? [] : all
    const chosen = this.#tier.value
    byId('limit-tiers').hidden = tiers.length === 0
    const unchosen = tier && !chosen ? `${tier}, as in its checks` : 'choose'
    this.#tier.replaceChildren(
      element('option', { value: '' }, unchosen),
      ...tiers.map((one) => element('option', { value: one.tier }, one.tier)),
    )
    this.#tier.value = tiers.length > 0 ? chosen : ''
  }

  /** All limits of a key end together, so an edit of one would otherwise prolong the others. */
  #showEnd({ expires }: PresentLimits): void {
    if (expires === this.#presentEnd) return
    this.#presentEnd = expires
    const option = byId<HTMLOptionElement>('limit-present-end')
    const wasChosen = option.selected
    option.hidden = expires === undefined
    option.disabled = expires === undefined
    option.text = expires ? `until ${dateAndTime(expires)}` : ''
    if (expires !== undefined) option.selected = true
    else if (wasChosen) this.#hours.value = SUGGESTED_HOURS
  }

  async #submit(action: string): Promise<void> {
    const values = new FormData(this.#form)
    const [rule, key] = [this.#rule.value, this.#key.value]
    if (action === 'block' && this.#hours.value === 'present')
      return showResult('bad', 'For: choose how long the block lasts, such as 1 day.')
    const settings = action === 'block' ? { limits: BLOCKED } : await this.#editedLimits()
    if (settings === undefined) return
    const expires = this.#chosenEnd
    const reason = `${values.get('reason') ?? ''}`.trim()
    const body = {
      rule,
      ...(key !== '' && { key }),
      ...settings,
      ...(expires !== undefined && { expires }),
      ...(reason !== '' && { reason }),
    }
    const isMade =
      action === 'try'
        ? await this.#changes.make({ path: 'rollouts', body })
        : key === ''
          ? await this.#changes.makeForAll({ path: 'rate-limits', body })
          : await this.#changes.make({ path: 'rate-limits', body })
    if (!isMade) return
    // The same change is not made twice by accident.
    this.#form.reset()
    this.#rule.value = rule
    this.#shown = undefined
    this.#onTarget(0)
  }

  get #chosenEnd(): string | undefined {
    if (this.#hours.value === 'present') return this.#presentEnd
    const hours = Number(this.#hours.value)
    return hours > 0 ? new Date(Date.now() + hours * HOUR_MS).toISOString() : undefined
  }

  /** Undefined if the user has to look at the form again. */
  async #editedLimits(): Promise<
    { readonly limits: LimitsInput; readonly billing_day?: string | undefined } | undefined
  > {
    const shown = this.#shown
    const present = await this.#readPresent()
    if (present === undefined) return undefined
    const refuse = (text: string) => void showResult('bad', text)
    if (present.tiers !== undefined && present.limits === undefined) {
      const names = present.tiers.map(({ tier }) => tier).join(', ')
      return refuse(
        this.#key.value === ''
          ? `Key: name a customer. This rule has the limits of its tiers (${names}), which a command changes: weir limits set --tier ${present.tiers[0]?.tier} --limits 100/m`
          : `Tier: choose that of this key (${names}), and then edit its limits.`,
      )
    }
    if (shown !== this.#shown)
      return refuse('Nothing has changed: the form now shows the present limits. Edit them.')
    const limits = this.#rows.read()
    if (limits === undefined) return undefined
    if (limits.length === 0) return refuse('Rate: add a limit, such as 100/m or unlimited.')
    const zero = this.#key.value === '' ? undefined : keptZero(present.limits, limits)
    if (zero !== undefined)
      return refuse(`Rate: ${zero} would block this key, also with grants. Raise or remove it.`)
    // Limits for some time may get another end.
    if (!this.#rows.isEdited && present.expires === undefined)
      return refuse('These are the present limits: write others.')
    return { limits, billing_day: present.billing_day }
  }

  /** A rule can be tried on some keys first. A single key can be blocked, or changed for a time. */
  #showActions(): void {
    const isRule = this.#key.value === ''
    byId('limit-try').hidden = !isRule
    byId('limit-block').hidden = isRule
    if (this.#hours.disabled !== isRule) this.#hours.value = isRule ? '0' : SUGGESTED_HOURS
    this.#hours.disabled = isRule
  }
}

/** In a plan, a quota of 0 admits granted tokens. In the limits of a key, it is a block. */
function keptZero(present: LimitsInput | undefined, edited: LimitsInput): string | undefined {
  const ratesOf = (limits?: LimitsInput) =>
    typeof limits === 'object' ? limits.map(({ rate }) => `${rate}`) : []
  return ratesOf(present).find((rate) => rate.startsWith('0/') && ratesOf(edited).includes(rate))
}
