import { CommandError } from '../../base/terminal/exit-code.ts'
import type { DevCluster } from './cluster.ts'
import type { DemoCounter } from './counter.ts'
import { CHART_SECONDS, type DemoState } from './demo-state.ts'
import type { DemoTraffic } from './traffic.ts'

const MARKS_MAX = 20

/** Resolves with the reason if it cannot be done. */
type Action = () => Promise<string | undefined> | string | undefined

/** What the buttons of the demo do. */
export class DemoControls {
  /** The address of each node's page, by its name. */
  readonly pages = new Map<string, string>()
  readonly #cluster: DevCluster
  readonly #traffic: DemoTraffic | undefined
  readonly #counter: DemoCounter | undefined
  #marks: readonly { readonly timeMs: number; readonly text: string }[] = []

  constructor(cluster: DevCluster, traffic: DemoTraffic | undefined, counter?: DemoCounter) {
    this.#cluster = cluster
    this.#traffic = traffic
    this.#counter = counter
  }

  /** By the end of their paths. */
  get actions(): ReadonlyMap<string, Action> {
    return new Map<string, Action>([
      ['traffic/start', () => this.#switchTraffic('start')],
      ['traffic/stop', () => this.#switchTraffic('stop')],
      ['network/split', () => this.#split()],
      ['network/heal', () => this.#heal()],
      ...this.#cluster.nodes.flatMap(({ name }): [string, Action][] => [
        [`nodes/${name}/kill`, () => this.#kill(name)],
        [`nodes/${name}/restart`, () => this.#restart(name)],
      ]),
    ])
  }

  state(): DemoState {
    const lastSecond = Math.floor(Date.now() / 1_000) - 1
    const marks = this.#marks.map(({ timeMs, text }) => {
      return { second: Math.floor(timeMs / 1_000) - lastSecond + CHART_SECONDS - 1, text }
    })
    return {
      nodes: this.#cluster.nodes.map(({ name, state }) => {
        return { name, state, admin: this.pages.get(name) ?? '' }
      }),
      cutOff: this.#cluster.network.cutOff,
      traffic: this.#traffic?.state(lastSecond) ?? null,
      marks: marks.filter(({ second }) => second >= 0),
      counter: this.#counter?.state() ?? null,
    }
  }

  #switchTraffic(order: 'start' | 'stop'): string | undefined {
    if (this.#traffic === undefined) {
      return 'No rule has a limit that the nodes share: add one to the rules file, or start without --rules.'
    }
    this.#traffic[order]()
    if (order === 'start') this.#counter?.start()
    return undefined
  }

  #split(): string | undefined {
    const { nodes, network } = this.#cluster
    if (nodes.length < 2) return 'A split needs two nodes: start the demo with --nodes 3.'
    if (network.cutOff.length > 0) return undefined
    network.split(nodes.slice(Math.ceil(nodes.length / 2)).map(({ name }) => name))
    return this.#mark('split')
  }

  #heal(): undefined {
    const { network } = this.#cluster
    if (network.cutOff.length === 0) return
    network.heal()
    this.#mark('healed')
  }

  async #kill(name: string): Promise<string | undefined> {
    const { running } = this.#cluster
    if (!running.some((node) => node.name === name)) return `${name} is not running: restart it.`
    if (running.length === 1) {
      return `${name} is the last running node, and this page needs one: restart another node first.`
    }
    this.#mark(`${name} killed`)
    await this.#cluster.killNode(name)
    return undefined
  }

  async #restart(name: string): Promise<string | undefined> {
    const isDown = this.#cluster.nodes.some((node) => node.name === name && node.state === 'down')
    if (!isDown) return `${name} is not down: kill it first.`
    try {
      await this.#cluster.restartNode(name)
      return this.#mark(`${name} back`)
    } catch (error) {
      if (!(error instanceof CommandError)) throw error
      return `${error.message}: see the terminal of the demo, and try again.`
    }
  }

  #mark(text: string): undefined {
    this.#marks = [...this.#marks, { timeMs: Date.now(), text }].slice(-MARKS_MAX)
  }
}
