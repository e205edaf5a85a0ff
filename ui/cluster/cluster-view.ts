import { printable } from '../../src/base/terminal/printable.ts'
import type { Overview } from '../../src/insight/overview/cluster-overview.ts'
import { isShown } from '../../src/insight/overview/member-condition.ts'
import type { OverviewAnswer } from '../../src/protocols/http/routes/insight/overview.ts'
import type { DoctorResult } from '../../src/runtime/status/doctor-result.ts'
import type { ApiClient } from '../api/api-client.ts'
import { byId, element, setText } from '../dom/element.ts'
import { KeyedList } from '../dom/keyed-list.ts'
import { plural } from '../dom/numbers.ts'
import { MembersView } from './members-view.ts'
import type { NodeColours } from './node-colours.ts'
import { PageAddresses } from './page-addresses.ts'
import { RingView } from './ring-view.ts'
import { type ShownMember, shownMembers } from './shown-members.ts'
import { TrafficHistory } from './traffic-history.ts'
import { TrafficView } from './traffic-view.ts'

/** Everything about the whole cluster: the upper half of the page. */
export class ClusterView {
  readonly #colours: NodeColours
  readonly #ring: RingView
  readonly #history = new TrafficHistory()
  readonly #traffic = new TrafficView(this.#history)
  readonly #pages = new PageAddresses(sessionStorage, location.hostname)
  readonly #members: MembersView
  readonly #problems = new KeyedList(
    byId('problem-list'),
    ({ check, result }) => check + result,
    createProblem,
  )
  #overview: Overview | undefined

  constructor(api: ApiClient, colours: NodeColours) {
    this.#colours = colours
    this.#ring = new RingView(colours)
    this.#members = new MembersView(api, colours, this.#history, this.#pages)
  }

  /** `demoPages`: the pages of the demo's running nodes, by name. Empty outside the demo. */
  update(overview: OverviewAnswer, demoPages: ReadonlyMap<string, string>): void {
    const members = shownMembers(overview.members, demoPages)
    this.#overview = overview
    this.#colours.add(overview.members)
    this.#history.add(overview.members)
    this.#pages.update(members, demoPages)
    this.#ring.update(members, overview.ring)
    this.#members.update(members)
    const missing = members.filter(({ report, state }) => report === null && state !== 'left')
    this.#traffic.update(missing.map(({ name }) => name))
    setText(byId('seen-from'), `as ${overview.node} sees it`)
    showHeadline(members, overview.problems)
    this.#problems.show(overview.problems)
    byId('problems').hidden = overview.problems.length === 0
  }

  /** The node that serves this page does not answer. */
  showUnreachable(): void {
    const { node = 'The node', members = [] } = this.#overview ?? {}
    const headline = byId('headline')
    headline.className = 'headline bad'
    byId('content').classList.add('stale')
    const others = members.flatMap(({ id, name, report }) => {
      const address = report === null ? undefined : this.#pages.of(id)
      return address === undefined ? [] : [element('a', { href: address }, `Open ${name}`), ' ']
    })
    const text = `${node} does not answer this page. `
    document.title = `${text}Weir`
    if (headline.textContent?.startsWith(text)) return
    headline.replaceChildren(text, ...others)
  }

  markFailure(timeMs: number): void {
    this.#traffic.markFailure(timeMs)
  }
}

function showHeadline(members: readonly ShownMember[], problems: readonly DoctorResult[]): void {
  const headline = byId('headline')
  const present = members.filter((member) => isShown(member) && member.state !== 'left')
  const running = present.filter(({ condition }) => condition === 'running')
  const mayMoreRun = present.some(({ condition }) => ['silent', 'unreachable'].includes(condition))
  const hasFailed = problems.some(({ result }) => result === 'fail')
  const isBad = hasFailed || running.length < present.length
  headline.className = `headline ${isBad ? 'bad' : problems.length > 0 ? 'warn' : 'good'}`
  byId('content').classList.remove('stale')
  const total = plural(present.length, 'node')
  const nodes = running.length === present.length ? total : `${running.length} of ${total}`
  const advice = problems.length === 0 ? '' : ` · ${plural(problems.length, 'problem')}`
  const text = `${nodes} ${mayMoreRun ? 'reachable' : 'running'}${advice}`
  setText(headline, text)
  document.title = `${text} – Weir`
}

/** A check of `weir doctor` that has not passed, with its advice. */
function createProblem({ result }: DoctorResult) {
  const detail = element('span')
  const advice = element('p', { class: 'note' })
  return {
    root: element(
      'li',
      {},
      element('strong', { class: result === 'fail' ? 'bad' : 'warn' }, result.toUpperCase()),
      ' ',
      detail,
      advice,
    ),
    update(problem: DoctorResult) {
      setText(detail, printable(problem.detail))
      setText(advice, printable(problem.mend ?? ''))
    },
  }
}
