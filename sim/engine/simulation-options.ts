import type { CopiesWanted } from '../../cluster/ring/replica-sets.ts'
import type { Rule } from '../../src/core/limiter/policy.ts'
import type { NetworkOptions } from './network/network.ts'
import type { Delay } from './network/network-path.ts'
import type { RolloutStart } from './rollout-start.ts'

export interface RegionLayout {
  /** By node. */
  readonly names: readonly string[]
  /** The latency of paths between regions. */
  readonly delay: Delay
}

export interface SimulationOptions {
  readonly seed: number
  readonly nodes: number
  readonly rules: readonly Rule[]
  readonly network?: Partial<Omit<NetworkOptions, 'random'>>
  readonly keysMax?: number
  /** Whether `answers` collects the answers to clients. Default: true. */
  readonly recordsAnswers?: boolean
  readonly gossipIntervalMs?: number
  /** How many nodes hold each key. Default: as in production. */
  readonly copies?: CopiesWanted
  /** Default: all nodes are in one place. */
  readonly regions?: RegionLayout
  /** By node: how many times the usual number of keys it owns. Default: 1. */
  readonly capacities?: readonly number[]
  /** What operators first try on some keys, in order of time. Default: nothing. */
  readonly rollouts?: readonly RolloutStart[]
  /** By node: its clock minus the simulation's time, in milliseconds. Default: 0. */
  readonly clockOffsetsMs?: readonly number[]
  /** By node: how much too fast its clock is, in parts per million. */
  readonly clockDriftsPpm?: readonly number[]
}
