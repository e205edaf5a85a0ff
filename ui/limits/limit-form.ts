import { isBlock } from '../../src/control/managed/blocks.ts'
import type { LimitPage } from '../../src/control/managed/views/limit-list.ts'
import { limitsText } from '../../src/control/managed/views/limits-text.ts'
import type { KeyInspection } from '../../src/runtime/node-api.ts'
import type { ApiClient } from '../api/api-client.ts'
import { byId, setText } from '../dom/element.ts'
import { KeyInput } from '../keys/key-input.ts'
import type { SelectedKey } from '../keys/key-view.ts'
import type { LimitChanges } from './limit-changes.ts'

const HOUR_MS = 3_600_000
const BLOCKED = [{ rate: '0/s' }]
/** The limits of a key are seldom meant for ever. */
const SUGGESTED_HOURS = '24'

/** A limit as it is written. */
interface WrittenLimit {
  readonly rate: string
  readonly burst?: number | string
}

/** The form that sets limits. It changes the first of them. */
export class LimitForm {
  readonly #api: ApiClient
  readonly #changes: LimitChanges
  readonly #form = byId<HTMLFormElement>('limit-form')
  readonly #rule = byId<HTMLSelectElement>('limit-rule')
  readonly #key = new KeyInput(byId<HTMLInputElement>('limit-key'))
  readonly #rate = byId<HTMLInputElement>('limit-rate')
  readonly #burst = byId<HTMLInputElement>('limit-burst')
  readonly #hours = byId<HTMLSelectElement>('limit-hours')
  /** The present rate, as long as the user has not written another. */
  #present = ''

  constructor(api: ApiClient, changes: LimitChanges) {
    this.#api = api
    this.#changes = changes
    this.#form.addEventListener('submit', (event) => {
      event.preventDefault()
      const { submitter } = event
      const action = submitter instanceof HTMLButtonElement ? submitter.value : 'set'
      void this.#submit(action)
    })
    this.#rule.addEventListener('change', () => void this.showPresent())
    byId('limit-key').addEventListener('change', () => void this.showPresent())
    byId('limit-key').addEventListener('input', () => this.#showActions())
    this.#showActions()
  }

  /** Prepares a change of the limits of a key. */
  edit({ rule, key }: SelectedKey): void {
    byId<HTMLDetailsElement>('limit-details').open = true
    this.#rule.value = rule
    this.#key.value = key
    this.#showActions()
    this.#rate.focus()
    void this.showPresent().then(() => this.#rate.select())
  }

  /** Fills in the present limit, unless the user has written another. Never rejects. */
  async showPresent(): Promise<void> {
    const asked = { rule: this.#rule.value, key: this.#key.value }
    const limits = await this.#presentLimits(asked).catch(() => undefined)
    const isSame = this.#rule.value === asked.rule && this.#key.value === asked.key
    if (limits === undefined || !isSame) return
    const [first, ...others] = limits
    setText(byId('limit-others'), `These limits stay: ${limitsText(others)}.`)
    byId('limit-others').hidden = others.length === 0
    if (this.#rate.value !== this.#present) return
    this.#present = first?.rate ?? ''
    this.#rate.value = this.#present
    this.#burst.value = `${first?.burst ?? ''}`
  }

  async #presentLimits({ rule, key }: SelectedKey): Promise<readonly WrittenLimit[]> {
    const path = `debug?${new URLSearchParams({ rule, key })}`
    const { limits, override, noVerdict } = await this.#api.request<
      KeyInspection & { readonly noVerdict?: object }
    >(path)
    if (noVerdict) return []
    const simple = simpleLimit(limits.map(({ limit }) => limit))
    if (simple !== undefined) return [simple]
    if (limits.length === 0 && override === undefined) return []
    const query = new URLSearchParams({ origin: 'all', rule, key: override ?? '' })
    const [entry] = (await this.#api.request<LimitPage>(`rate-limits?${query}`)).limits
    // New limits replace those that a block covers.
    const written = (isBlock(entry?.limits) ? entry?.afterwards?.[0] : entry)?.limits
    return Array.isArray(written) ? written : []
  }

  /** New limits replace the whole entry of a key. Its billing day has to stay. */
  async #billingDayOf(rule: string, key: string): Promise<object> {
    const query = new URLSearchParams({ origin: 'all', rule, key })
    const page = await this.#api.request<LimitPage>(`rate-limits?${query}`).catch(() => undefined)
    const { billing_day } = (page?.limits[0] ?? {}) as { readonly billing_day?: string }
    return billing_day === undefined ? {} : { billing_day }
  }

  async #submit(action: string): Promise<void> {
    const values = new FormData(this.#form)
    const value = (name: string) => `${values.get(name) ?? ''}`.trim()
    const isBlocking = action === 'block'
    if (!isBlocking && value('rate') === '') {
      this.#rate.setCustomValidity('Write a rate, such as 100/m.')
      this.#rate.reportValidity()
      this.#rate.setCustomValidity('')
      return
    }
    const key = this.#key.value
    const hours = Number(value('hours'))
    const expires = new Date(Date.now() + hours * HOUR_MS).toISOString()
    const burst = value('burst')
    const [first, ...others] = await this.#presentLimits({ rule: value('rule'), key }).catch(
      () => [],
    )
    const limit = {
      ...first,
      rate: value('rate'),
      burst: burst === '' ? undefined : numberOrText(burst),
    }
    const body = {
      rule: value('rule'),
      ...(key !== '' && { key }),
      limits: isBlocking
        ? BLOCKED
        : value('rate') === 'unlimited'
          ? 'unlimited'
          : [limit, ...others],
      ...(key !== '' && action !== 'try' && (await this.#billingDayOf(value('rule'), key))),
      ...(hours > 0 && key !== '' && { expires }),
      ...(value('reason') !== '' && { reason: value('reason') }),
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
    this.#rule.value = body.rule
    this.#present = ''
    this.#showActions()
    await this.showPresent()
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

/** The only limit, if it has no other properties than the form. */
function simpleLimit(limits: readonly string[]): WrittenLimit | undefined {
  const [, rate, count, burst = ''] = /^((\d+)\/\S+) burst (\d+)$/.exec(limits.join()) ?? []
  return rate === undefined ? undefined : { rate, ...(burst !== count && { burst }) }
}

/** The node explains what is wrong with a text. */
function numberOrText(text: string): number | string {
  const number = Number(text)
  return Number.isNaN(number) ? text : number
}
