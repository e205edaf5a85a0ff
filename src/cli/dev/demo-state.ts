// What `weir dev` and its live page exchange. Browsers load this file, so it imports nothing.

/** By this field in the answers of the admin port, the page knows that it has the controls. */
export const DEMO_HEADER = 'weir-demo'
/** The width of the chart. */
export const CHART_SECONDS = 60

export type ProcessState = 'starting' | 'running' | 'down'

export interface DemoState {
  readonly nodes: readonly DemoNode[]
  /** The nodes on the smaller side of a split. Empty if the network is whole. */
  readonly cutOff: readonly string[]
  /** Null if no rule has a limit that the nodes share. */
  readonly traffic: TrafficState | null
  readonly marks: readonly DemoMark[]
  /** Null in a large cluster. Also null with `--rules`, because the key belongs to a built-in rule. */
  readonly counter: CounterState | null
}

/** The G-Counter of one key. */
export interface CounterState {
  readonly rule: string
  readonly key: string
  /** One for each node that answers. Empty until the traffic starts. */
  readonly copies: readonly CounterCopy[]
}

export interface CounterCopy {
  /** The node that has this copy. */
  readonly node: string
  /** Tokens, by the name of the node that has allowed them. */
  readonly counts: Readonly<Record<string, number>>
}

export interface DemoNode {
  readonly name: string
  readonly state: ProcessState
  /** The address of its page. */
  readonly admin: string
}

export interface TrafficState {
  readonly rule: string
  readonly key: string
  /** Checks per second, while the traffic is on. */
  readonly demand: number
  readonly isOn: boolean
  /** The latest last. */
  readonly seconds: readonly TrafficSecond[]
  readonly honest: HonestTraffic
}

/** A second key of the same rule, which stays within its limit. Its answers count from the start. */
export interface HonestTraffic {
  readonly key: string
  readonly allowed: number
  readonly refused: number
  readonly unanswered: number
}

/** The answers that have arrived in one second. */
export interface TrafficSecond {
  /** By the name of the node that was asked. */
  readonly allowedBy: Readonly<Record<string, number>>
  readonly refused: number
  readonly unanswered: number
  /** The nodes that have called themselves the owner of the key. */
  readonly deciders: readonly string[]
  /** In tokens per second. Null if the key has no rate. */
  readonly limit: number | null
}

/** Something that the visitor has done. */
export interface DemoMark {
  /** An index into `seconds`. */
  readonly second: number
  readonly text: string
}
