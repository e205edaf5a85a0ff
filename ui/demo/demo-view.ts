import type {
  DemoNode,
  DemoState,
  HonestTraffic,
  TrafficSecond,
} from '../../src/cli/dev/demo-state.ts'
import { type ApiClient, ApiError } from '../api/api-client.ts'
import type { NodeColours } from '../cluster/node-colours.ts'
import { byId, element, setText } from '../dom/element.ts'
import { KeyedList } from '../dom/keyed-list.ts'
import { listed, wholeNumber } from '../dom/numbers.ts'
import { showCounterTable } from './counter-table.ts'
import { recentMean, showLimitChart } from './limit-chart.ts'

const INTERVAL_MS = 500
const ENDED =
  'The demo does not answer. If it has ended, start it again with npm start or weir dev.'

/** The controls of `weir dev`. It shows what is true, which a node may not have noticed yet. */
export class DemoView {
  readonly #api: ApiClient
  readonly #colours: NodeColours
  readonly #nodes = new KeyedList<DemoNode>(
    byId('demo-nodes'),
    ({ name }) => name,
    (node) => this.#createNode(node),
  )
  #state: DemoState | undefined
  #timer: ReturnType<typeof setInterval> | undefined

  constructor(api: ApiClient, colours: NodeColours) {
    this.#api = api
    this.#colours = colours
    byId('demo-traffic').addEventListener('click', () => {
      void this.#act(this.#state?.traffic?.isOn ? 'traffic/stop' : 'traffic/start')
    })
    byId('demo-network').addEventListener('click', () => {
      void this.#act(this.#state?.cutOff.length ? 'network/heal' : 'network/split')
    })
  }

  /** Shows the controls, and keeps them up to date. */
  async open(): Promise<void> {
    if (this.#timer !== undefined) return
    this.#timer = setInterval(() => void this.#refresh(), INTERVAL_MS)
    await this.#refresh()
  }

  /** The pages of the nodes that are running, by name. Empty outside the demo. */
  get pages(): ReadonlyMap<string, string> {
    const running = this.#state?.nodes.filter(({ state }) => state === 'running') ?? []
    return new Map(running.map(({ name, admin }) => [name, admin]))
  }

  async #refresh(): Promise<void> {
    try {
      this.#show(await this.#api.request<DemoState>('demo'))
    } catch {
      setText(byId('demo-story'), ENDED)
    }
  }

  async #act(path: string): Promise<void> {
    setText(byId('demo-error'), '')
    try {
      this.#show(await this.#api.request<DemoState>(`demo/${path}`, { method: 'POST' }))
    } catch (error) {
      if (error instanceof ApiError) setText(byId('demo-error'), error.message)
    }
  }

  #show(state: DemoState): void {
    this.#state = state
    const { nodes, cutOff, traffic, marks } = state
    byId('demo').hidden = false
    setText(byId('demo-traffic'), traffic?.isOn ? 'Stop traffic' : 'Start traffic')
    byId('demo-traffic').classList.toggle('primary', !traffic?.isOn)
    setText(byId('demo-network'), cutOff.length > 0 ? 'Heal the network' : 'Split the network')
    byId('demo-network').classList.toggle('primary', cutOff.length > 0)
    setText(byId('demo-story'), storyOf(state))
    this.#nodes.show(nodes)
    byId('demo-result').hidden = traffic === null
    showCounterTable(state)
    if (traffic === null) return
    showLimitChart(traffic, marks)
    setText(byId('demo-honest'), answersText(traffic.honest))
  }

  #createNode({ name }: DemoNode) {
    const swatch = element('span', { class: `swatch ${this.#colours.classOf(name)}` })
    const cut = element('span', { class: 'cut' }, 'no packets cross this line')
    const condition = element('span', { class: 'condition' })
    const allowed = element('span', { class: 'number' })
    const button = element('button', { type: 'button' })
    let isDown = false
    button.addEventListener('click', () => {
      void this.#act(`nodes/${name}/${isDown ? 'restart' : 'kill'}`)
    })
    const label = element('strong', {}, swatch, name)
    const root = element('li', {}, cut, label, condition, allowed, button)
    const update = ({ state }: DemoNode) => {
      const seconds = this.#state?.traffic?.seconds ?? []
      const isOwner = state === 'running' && decidersOf(seconds).includes(name)
      const rate = recentMean(seconds, ({ allowedBy }) => allowedBy[name] ?? 0)
      isDown = state === 'down'
      root.className = isDown ? 'failed' : state
      cut.hidden = this.#state?.cutOff[0] !== name
      const owns = this.#state?.cutOff.length ? 'owns the key on its side' : 'owns the key'
      setText(condition, isOwner ? owns : state)
      condition.classList.toggle('owner', isOwner)
      setText(allowed, state === 'running' ? `${wholeNumber(rate)}/s allowed` : '')
      setText(button, `${isDown ? 'Restart' : 'Kill'} ${name}`)
      button.disabled = state === 'starting'
    }
    return { root, update }
  }
}

function answersText({ allowed, refused, unanswered }: HonestTraffic): string {
  const text = `${wholeNumber(allowed)} allowed, ${wholeNumber(refused)} refused`
  return unanswered === 0 ? text : `${text}, ${wholeNumber(unanswered)} without an answer`
}

function decidersOf(seconds: readonly TrafficSecond[]): readonly string[] {
  return seconds.at(-1)?.deciders ?? []
}

/** What is happening, and what to try next. */
function storyOf({ nodes, cutOff, traffic }: DemoState): string {
  const names = nodes.map(({ name }) => name)
  const down = nodes.filter(({ state }) => state === 'down').map(({ name }) => name)
  if (cutOff.length > 0) {
    const others = names.filter((name) => !cutOff.includes(name))
    return `${listed(others)} cannot reach ${listed(cutOff)}. Under the default policy, keys within their limit notice nothing. A greedy key gets a share of the limit on each side. If only one node is cut off, the majority keeps the whole limit.`
  }
  if (down.length > 0) {
    return `${listed(down)} ${down.length === 1 ? 'is' : 'are'} down. The keys have moved to the running nodes, which know their counts from gossip.`
  }
  if (traffic === null) return 'No rule has a limit that the nodes share, so there is no chart.'
  const checks = `${wholeNumber(traffic.demand)} checks per second`
  return traffic.isOn
    ? `A greedy key sends ${checks} to all nodes. Kill the node that owns it, or split the network.`
    : `Start the traffic: a greedy key then sends ${checks} to all nodes, which share one limit.`
}
