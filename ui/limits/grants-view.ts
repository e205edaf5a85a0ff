import { printable } from '../../src/base/terminal/printable.ts'
import type { EditedGrant } from '../../src/control/managed/grants/grant-editor.ts'
import type { GrantPage, GrantView } from '../../src/control/managed/grants/grant-view.ts'
import { type ApiClient, ApiError, errorText } from '../api/api-client.ts'
import { byId, type Child, element, isolated, setText } from '../dom/element.ts'
import { KeyedList } from '../dom/keyed-list.ts'
import { dateAndTime, wholeNumber } from '../dom/numbers.ts'
import { KeyInput } from '../keys/key-input.ts'
import { resultTexts } from './limit-changes.ts'

const GRANTS = 50

/** Gives, lists and revokes grants. */
export class GrantsView {
  readonly #api: ApiClient
  readonly #form = byId<HTMLFormElement>('grant-form')
  readonly #key = new KeyInput(byId<HTMLInputElement>('grant-key'))
  readonly #rows: KeyedList<GrantView>

  constructor(api: ApiClient) {
    this.#api = api
    const keyOf = (grant: GrantView) => JSON.stringify(grant)
    this.#rows = new KeyedList(byId('grants'), keyOf, (grant) => this.#createRow(grant))
    this.#form.addEventListener('submit', (event) => {
      event.preventDefault()
      void this.#submit()
    })
    byId('grant-key').addEventListener('change', () => {
      // With the date of the customer before, the grant would end on a wrong day.
      byId<HTMLInputElement>('grant-day').value = ''
      void this.refresh()
    })
  }

  /** Lists the grants of the key in the form, or all active ones. Never rejects. */
  async refresh(): Promise<void> {
    const key = this.#key.value
    const query = new URLSearchParams({ limit: `${GRANTS}`, ...(key !== '' && { key }) })
    try {
      const { grants, next } = await this.#api.request<GrantPage>(`grants?${query}`)
      if (key !== this.#key.value) return
      this.#rows.show(grants)
      const none = key === '' ? 'No grant is active.' : 'This key has no grants.'
      const more = next === undefined ? '' : `The first ${GRANTS}. "weir limits grants" shows all.`
      setText(byId('grants-note'), grants.length === 0 ? none : more)
    } catch (error) {
      setText(byId('grants-note'), errorText(error))
    }
  }

  /** The form keeps its values: with the same id, a second click grants nothing. */
  #submit(): Promise<void> {
    const values = new FormData(this.#form)
    const names = ['rule', 'id', 'per', 'billing_day', 'tier', 'reason']
    const texts = names.map((name) => [name, `${values.get(name) ?? ''}`.trim() || undefined])
    const amount = Number(values.get('amount'))
    return this.#change('grants', { ...Object.fromEntries(texts), key: this.#key.value, amount })
  }

  async #change(path: string, body: object): Promise<void> {
    showResult('note', 'Changing')
    try {
      const result = await this.#api.request<EditedGrant>(path, { method: 'POST', body })
      const start = result.changes.length === 0 ? 'Nothing changes: this was done already' : 'Done'
      showResult(result.warnings.length === 0 ? 'good' : 'bad', ...resultTexts(result, start))
    } catch (error) {
      const advice = error instanceof ApiError ? '' : ' Try again: the same id grants only once.'
      showResult('bad', errorText(error) + advice)
    }
    await this.refresh()
  }

  #createRow(grant: GrantView) {
    const { id, rule, key, key_hash, amount, per, expires, state, author, reason } = grant
    const name = key ?? key_hash ?? ''
    const revoke = element('button', { type: 'button', class: 'write last' }, 'Revoke')
    revoke.setAttribute('aria-label', printable(`Revoke the grant ${id} of ${name}`))
    revoke.addEventListener('click', () => {
      void this.#change('grants/revoke', { id, rule, key, key_hash })
    })
    const note: Child[] = [isolated(id), ` · for the ${per} until ${dateAndTime(expires)}`]
    if (state === 'inactive') note.push(` · inactive: the key has no limit per ${per}`)
    if (author !== '') note.push(' · by ', isolated(author))
    if (reason !== '') note.push(' · ', isolated(reason))
    const root = element(
      'li',
      {},
      isolated(name, { class: 'key' }),
      element('span', { class: 'rule' }, rule),
      element('strong', {}, `${wholeNumber(amount)} more`),
      state === 'active' || state === 'inactive'
        ? revoke
        : element('span', { class: 'last' }, state),
      element('p', { class: 'note' }, ...note),
    )
    return { root, update: () => undefined }
  }
}

function showResult(kind: 'good' | 'bad' | 'note', ...parts: readonly Child[]): void {
  const result = byId('grant-result')
  result.className = kind
  result.replaceChildren(...parts)
}
