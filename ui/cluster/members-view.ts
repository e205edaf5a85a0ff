import { printable } from '../../src/base/terminal/printable.ts'
import { CONDITION_TEXTS, isShown } from '../../src/insight/overview/member-condition.ts'
import { type ApiClient, errorText } from '../api/api-client.ts'
import { byId, element, setText } from '../dom/element.ts'
import { KeyedList } from '../dom/keyed-list.ts'
import { tenthsOfPercent, wholeNumber } from '../dom/numbers.ts'
import { keyShares } from './key-shares.ts'
import type { NodeColours } from './node-colours.ts'
import type { PageAddresses } from './page-addresses.ts'
import type { ShownMember } from './shown-members.ts'
import { sum, type TrafficHistory } from './traffic-history.ts'

const RATE_SECONDS = 3
/** n2 comes before n10. */
const NAMES = new Intl.Collator('en', { numeric: true })

/** The table of nodes. */
export class MembersView {
  readonly #api: ApiClient
  readonly #colours: NodeColours
  readonly #history: TrafficHistory
  readonly #pages: PageAddresses
  readonly #rows: KeyedList<ShownMember>
  #shares: ReturnType<typeof keyShares> = new Map()

  constructor(api: ApiClient, colours: NodeColours, history: TrafficHistory, pages: PageAddresses) {
    this.#api = api
    this.#colours = colours
    this.#history = history
    this.#pages = pages
    this.#rows = new KeyedList(
      byId('members'),
      ({ id }) => id,
      (member) => this.#createRow(member),
    )
  }

  update(members: readonly ShownMember[]): void {
    this.#shares = keyShares(members)
    const shown = members.filter(isShown)
    byId('region-heading').hidden = shown.every(({ region }) => region === undefined)
    byId('capacity-heading').hidden = shown.every(({ capacity }) => capacity === undefined)
    this.#rows.show(worstFirst(shown))
  }

  #createRow({ id, name }: ShownMember) {
    const swatch = element('span', { class: `swatch ${this.#colours.classOf(name)}` })
    const label = element('span', {}, name)
    const condition = element('span')
    const forget = element('button', { type: 'button', class: 'write' }, 'Forget')
    forget.title = 'It has left for good: stop reporting it as missing'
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
      update: (member: ShownMember) => {
        const { report, condition: present } = member
        root.className = present
        setText(condition, CONDITION_TEXTS[present])
        forget.hidden = !member.canBeForgotten
        const hasEnded = present === 'failed' || present === 'left'
        showName(label, name, hasEnded ? undefined : this.#pages.of(id))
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
function worstFirst(members: readonly ShownMember[]): readonly ShownMember[] {
  const order = Object.keys(CONDITION_TEXTS)
  const badnessOf = ({ condition }: ShownMember) =>
    condition === 'left' ? 0 : order.indexOf(condition)
  return members.toSorted((a, b) => badnessOf(b) - badnessOf(a) || NAMES.compare(a.name, b.name))
}

/** With an address, the name is a link to the page of that node. */
function showName(label: Element, name: string, address: string | undefined): void {
  const present = label.querySelector('a')
  if ((present?.getAttribute('href') ?? undefined) === address) return
  label.replaceChildren(
    address === undefined ? name : element('a', { href: address, rel: 'noreferrer' }, name),
  )
}
