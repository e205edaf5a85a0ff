import { printable } from '../../src/base/terminal/printable.ts'
import type { OverviewMember } from '../../src/insight/overview/cluster-overview.ts'
import {
  CONDITION_TEXTS,
  conditionOf,
  isShown,
} from '../../src/insight/overview/member-condition.ts'
import { type ApiClient, errorText } from '../api/api-client.ts'
import { byId, element, setText } from '../dom/element.ts'
import { KeyedList } from '../dom/keyed-list.ts'
import { tenthsOfPercent, wholeNumber } from '../dom/numbers.ts'
import { keyShares } from './key-shares.ts'
import type { NodeColours } from './node-colours.ts'
import { sum, type TrafficHistory } from './traffic-history.ts'

const RATE_SECONDS = 3
/** n2 comes before n10. */
const NAMES = new Intl.Collator('en', { numeric: true })

/** The table of nodes. */
export class MembersView {
  readonly #api: ApiClient
  readonly #colours: NodeColours
  readonly #history: TrafficHistory
  readonly #rows: KeyedList<OverviewMember>
  #shares: ReturnType<typeof keyShares> = new Map()

  constructor(api: ApiClient, colours: NodeColours, history: TrafficHistory) {
    this.#api = api
    this.#colours = colours
    this.#history = history
    this.#rows = new KeyedList(
      byId('members'),
      ({ id }) => id,
      (member) => this.#createRow(member),
    )
  }

  update(members: readonly OverviewMember[]): void {
    this.#shares = keyShares(members)
    const shown = members.filter(isShown)
    byId('region-heading').hidden = shown.every(({ region }) => region === undefined)
    byId('capacity-heading').hidden = shown.every(({ capacity }) => capacity === undefined)
    this.#rows.show(worstFirst(shown))
  }

  #createRow({ id, name }: OverviewMember) {
    const swatch = element('span', { class: `swatch ${this.#colours.classOf(name)}` })
    const label = element('span', {}, name)
    const condition = element('span')
    const forget = element('button', { type: 'button', class: 'write' }, 'Forget')
    forget.title = 'It has left for good: the other nodes get its share of the limits'
    forget.addEventListener('click', () => void this.#forget(id, forget))
    const cells = ['number share', 'number', 'number'].map((name) => element('td', { class: name }))
    const release = element('td', { class: 'release' })
    const region = element('td')
    const capacity = element('td', { class: 'number share' })
    const heading = element('th', { scope: 'row' }, swatch, label)
    const state = element('td', { class: 'condition' }, condition, ' ', forget)
    const root = element('tr', {}, heading, state, region, capacity, ...cells, release)
    return {
      root,
      update: (member: OverviewMember) => {
        const { report } = member
        const present = conditionOf(member)
        root.className = present
        setText(condition, CONDITION_TEXTS[present])
        forget.hidden = present !== 'silent' && present !== 'failed'
        showName(label, member)
        const { answers } = this.#history.lastOf(id, RATE_SECONDS).reduce(sum)
        const texts = [
          tenthsOfPercent(this.#shares.get(id) ?? 0),
          report === null ? '–' : wholeNumber(answers / RATE_SECONDS),
          report === null ? '–' : `${wholeNumber(report.lagMs)} ms`,
        ]
        for (const [index, cell] of cells.entries()) setText(cell, texts[index] ?? '')
        setText(release, member.release ?? '–')
        showOptional(region, 'region-heading', printable(member.region ?? '–'))
        showOptional(capacity, 'capacity-heading', `${member.capacity ?? 1}`)
      },
    }
  }

  /** The next overview shows it as stopped. */
  async #forget(node: string, button: HTMLButtonElement): Promise<void> {
    button.disabled = true
    try {
      await this.#api.request('cluster/forget', { method: 'POST', body: { node } })
    } catch (error) {
      button.disabled = false
      setText(button, `Not forgotten: ${errorText(error)}`)
    }
  }
}

/** Fills the cell of a column that most clusters do not have. */
function showOptional(cell: HTMLElement, heading: string, text: string): void {
  cell.hidden = byId(heading).hidden
  setText(cell, cell.hidden ? '' : text)
}

/** The order of the table: what has failed comes first. */
function worstFirst(members: readonly OverviewMember[]): readonly OverviewMember[] {
  const order = Object.keys(CONDITION_TEXTS)
  const badnessOf = (member: OverviewMember) => {
    const condition = conditionOf(member)
    return condition === 'left' ? 0 : order.indexOf(condition)
  }
  return members.toSorted((a, b) => badnessOf(b) - badnessOf(a) || NAMES.compare(a.name, b.name))
}

/** The name is a link to the page of that node, if this browser can probably reach it. */
function showName(label: Element, { name, self, report }: OverviewMember): void {
  const address = self ? undefined : pageAddress(report?.admin ?? null)
  const present = label.querySelector('a')
  if ((present?.getAttribute('href') ?? undefined) === address) return
  label.replaceChildren(
    address === undefined ? name : element('a', { href: address, rel: 'noreferrer' }, name),
  )
}

/** A loopback address is that of another machine, unless this page has one itself. */
export function pageAddress(admin: string | null, own = location.hostname): string | undefined {
  if (admin === null || !URL.canParse(admin)) return undefined
  const { protocol, hostname, href } = new URL(admin)
  const isWeb = protocol === 'http:' || protocol === 'https:'
  const isEveryAddress = hostname === '0.0.0.0' || hostname === '[::]'
  if (!isWeb || isEveryAddress || (isLoopback(hostname) && !isLoopback(own))) return undefined
  return href
}

function isLoopback(hostname: string): boolean {
  return hostname === 'localhost' || hostname === '[::1]' || hostname.startsWith('127.')
}
