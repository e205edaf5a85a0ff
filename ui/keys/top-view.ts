import type { TopKey, TopList, TopOfRule } from '../../src/insight/keys/top/cluster-top-keys.ts'
import { type ApiClient, errorText } from '../api/api-client.ts'
import { byId, element, isolated, setText } from '../dom/element.ts'
import { KeyedList } from '../dom/keyed-list.ts'
import { whereText, wholeNumber } from '../dom/numbers.ts'
import type { KeyView } from './key-view.ts'

const KEYS = 8

interface TopRow extends TopKey {
  readonly rule: string
  readonly isShadow: boolean
  /** Its part of the highest count. */
  readonly fraction: number
}

/** The keys that are refused most, or use most. */
export class TopView {
  readonly #api: ApiClient
  readonly #sort = byId<HTMLSelectElement>('top-sort')
  readonly #keyView: KeyView
  readonly #rows: KeyedList<TopRow>

  constructor(api: ApiClient, keyView: KeyView) {
    this.#api = api
    this.#keyView = keyView
    this.#rows = new KeyedList(
      byId('top-keys'),
      ({ rule, isShadow, key, key_hash }) => JSON.stringify([rule, isShadow, key, key_hash]),
      (row) => createRow(row, keyView),
    )
    this.#sort.addEventListener('change', () => void this.refresh())
  }

  /** Never rejects. */
  async refresh(): Promise<void> {
    const sort = this.#sort.value
    try {
      const path = `top?sort=${sort}&limit=${KEYS}`
      const { rules, minutes, missing } = await this.#api.request<TopList>(path)
      if (sort !== this.#sort.value) return
      const rows = topRows(rules, sort)
      this.#rows.show(rows)
      this.#keyView.setListedRefusals(sort === 'refused' ? rows : [], missing)
      const [first] = rows
      if (first?.key !== undefined) this.#keyView.suggest({ rule: first.rule, key: first.key })
      const nothing = sort === 'used' ? 'No key has used a token' : 'No check was refused'
      const label = sort === 'used' ? 'Used tokens' : 'Refused checks'
      const where = whereText(missing)
      const note = `${rows.length === 0 ? nothing : label} in the last ${minutes} minutes, ${where}.`
      setText(byId('top-note'), `${note} A node forgets its part when it restarts.`)
    } catch (error) {
      setText(byId('top-note'), errorText(error))
    }
  }
}

/** The highest counts of all rules. Checks that a rule in shadow mode would refuse come last. */
export function topRows(rules: readonly TopOfRule[], sort: string): TopRow[] {
  const keys = rules.flatMap(({ rule, mode, keys }) => {
    return keys.map((key) => ({ ...key, rule, isShadow: sort === 'refused' && mode === 'shadow' }))
  })
  const highest = keys
    .sort((a, b) => Number(a.isShadow) - Number(b.isShadow) || b.count - a.count)
    .slice(0, KEYS)
  const maximum = Math.max(1, ...highest.map(({ count }) => count))
  return highest.map((key) => ({ ...key, fraction: key.count / maximum }))
}

function createRow({ rule, isShadow, key, key_hash }: TopRow, keyView: KeyView) {
  const name = isolated(key ?? key_hash ?? '', { class: 'key' })
  // The node cannot find a key by its hash.
  const label = key === undefined ? name : element('button', { type: 'button' }, name)
  if (key !== undefined) label.addEventListener('click', () => keyView.select({ rule, key }))
  const count = element('span', { class: 'number' })
  const bar = element(
    'span',
    { class: 'bar', 'aria-hidden': 'true' },
    element('span', { class: 'part' }),
  )
  return {
    root: element(
      'li',
      {},
      label,
      element('span', { class: 'rule', title: rule }, isShadow ? `shadow: ${rule}` : rule),
      count,
      bar,
    ),
    update(row: TopRow) {
      setText(count, wholeNumber(row.count))
      const filled = bar.firstElementChild as HTMLElement
      filled.style.width = `${100 * row.fraction}%`
    },
  }
}
