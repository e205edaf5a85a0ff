import { printable } from '../../src/base/terminal/printable.ts'
import type { LimitPage } from '../../src/control/managed/views/limit-list.ts'
import type { LimitView } from '../../src/control/managed/views/limit-view.ts'
import { laterText, limitsText, namesOf } from '../../src/control/managed/views/limits-text.ts'
import { type ApiClient, errorText } from '../api/api-client.ts'
import { byId, type Child, element, isolated, setText } from '../dom/element.ts'
import { KeyedList } from '../dom/keyed-list.ts'
import { dateAndTime, wholeNumber } from '../dom/numbers.ts'
import type { LimitChanges } from './limit-changes.ts'

const LIMITS = 50

/** The limits that are set at run time. */
export class LimitsView {
  readonly #api: ApiClient
  readonly #rows: KeyedList<LimitView>

  constructor(api: ApiClient, changes: LimitChanges) {
    this.#api = api
    // A changed limit gets a new row.
    const keyOf = (limit: LimitView) => JSON.stringify(limit)
    this.#rows = new KeyedList(byId('limits'), keyOf, (limit) => createRow(limit, changes))
  }

  /** Never rejects. */
  async refresh(): Promise<void> {
    try {
      const { limits, total } = await this.#api.request<LimitPage>(`rate-limits?limit=${LIMITS}`)
      this.#rows.show(limits)
      const more = `The first ${LIMITS} of ${wholeNumber(total)}. "weir limits list" shows all.`
      const none = 'None: the rules file applies to all keys.'
      setText(byId('limits-note'), total === 0 ? none : total > limits.length ? more : '')
    } catch (error) {
      setText(byId('limits-note'), errorText(error))
    }
  }
}

function createRow(limit: LimitView, changes: LimitChanges) {
  const { id, limits = limit, reason, author, changed, problem } = limit
  const { expires } = limit as { readonly expires?: string }
  const { target = '', key } = namesOf(limit)
  const remove = element('button', { type: 'button', class: 'write last' }, 'Remove')
  remove.setAttribute('aria-label', `Remove the limits of ${printable(key ?? target)}`)
  const removal = { path: `rate-limits/${id}`, method: 'DELETE' } as const
  remove.addEventListener('click', () => {
    void (key === undefined ? changes.makeForAll(removal) : changes.make(removal))
  })
  const note: Child[] = [dateAndTime(changed)]
  if (author !== '') note.push(' by ', isolated(author))
  if (expires !== undefined) note.push(` · until ${dateAndTime(expires)}`)
  if (limit.afterwards) note.push(` · then ${laterText(limit.afterwards)}`)
  if (reason !== '') note.push(' · ', isolated(reason))
  const root = element(
    'li',
    {},
    isolated(key ?? 'all keys', { class: 'key' }),
    element('span', { class: 'rule' }, target),
    element('strong', {}, limitsText(limits)),
    remove,
    element('p', { class: 'note' }, ...note),
    ...(problem === undefined
      ? []
      : [element('p', { class: 'bad' }, 'Warning: ', isolated(problem))]),
  )
  return { root, update: () => undefined }
}
