import { perSecondText } from '../../src/base/terminal/per-second-text.ts'
import type { ListedQuota, QuotaList } from '../../src/insight/allotments/cluster-quotas.ts'
import { type ApiClient, errorText } from '../api/api-client.ts'
import { byId, element, isolated, setText } from '../dom/element.ts'
import { KeyedList } from '../dom/keyed-list.ts'
import { nodesText, tenthsOfPercent } from '../dom/numbers.ts'

/** `position`: one Envoy can have several quotas of a key, one for each of its buckets. */
type QuotaRow = ListedQuota & { readonly position: number }

/** What each Envoy may allow by itself, and what it uses. Hidden while there are no quotas. */
export class QuotasView {
  readonly #api: ApiClient
  readonly #rows = new KeyedList<QuotaRow>(
    byId('quota-rows'),
    ({ position, rule, key, key_hash, gateway, node }) => {
      return JSON.stringify([position, rule, key, key_hash, gateway, node])
    },
    createRow,
  )

  constructor(api: ApiClient) {
    this.#api = api
  }

  /** Never rejects. */
  async refresh(): Promise<void> {
    try {
      const { quotas, more, missing } = await this.#api.request<QuotaList>('quotas')
      this.#rows.show(quotas.map((quota, position) => ({ ...quota, position })))
      byId('quotas').hidden = quotas.length === 0
      const where = missing.length === 0 ? 'On all nodes' : `Without ${nodesText(missing)}`
      const others = more ? ' There are more: "weir quotas" lists them.' : ''
      setText(byId('quotas-note'), `${where}, the busiest keys first.${others}`)
    } catch (error) {
      setText(byId('quotas-note'), errorText(error))
    }
  }
}

const FIGURES: readonly ((quota: ListedQuota) => string)[] = [
  ({ share }) => tenthsOfPercent(Math.round(1_000 * share)),
  ({ rate }) => perSecondText(rate),
  ({ burst }) => `${burst}`,
  ({ allowed }) => perSecondText(allowed),
  ({ denied }) => perSecondText(denied),
]

function createRow({ rule, key, key_hash, gateway, node }: QuotaRow) {
  const figures = FIGURES.map((textOf) => ({ textOf, cell: element('td', { class: 'number' }) }))
  return {
    root: element(
      'tr',
      {},
      element('th', { scope: 'row' }, isolated(key ?? key_hash ?? '', { class: 'key' })),
      element('td', { class: 'rule' }, isolated(rule)),
      element('td', {}, isolated(gateway)),
      element('td', {}, isolated(node)),
      ...figures.map(({ cell }) => cell),
    ),
    update(quota: QuotaRow) {
      for (const { textOf, cell } of figures) setText(cell, textOf(quota))
    },
  }
}
