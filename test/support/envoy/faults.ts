import { setTimeout as after } from 'node:timers/promises'
import { gossipDelayBound, noOvershoot, threeNodes } from '../../../sim/scenarios/scenario.ts'
import { boundOfSplit, splitInTwo } from '../../../sim/scenarios/splits.ts'
import { endNode } from '../processes/real-node.ts'
import type { GatewayCluster } from './gateway-cluster.ts'

const PAUSE_MS = 1_000
const CUT_MS = 4_000
const DEAD_MS = 5_000

/** A fault of one node, or of all nodes in turn, while Envoy asks them. */
export interface Fault {
  /** Names the rows of the benchmark. */
  readonly id: string
  readonly name: string
  /** Whether the goals for lost requests apply. */
  readonly hasGoal: boolean
  /** The bound of the overshoot in tokens, for a limit of 100/s with burst 100. */
  bound(): number
  inject(cluster: GatewayCluster, node: string): Promise<void>
}

export const NO_FAULT: Fault = {
  id: 'healthy',
  name: 'no fault',
  hasGoal: true,
  bound: noOvershoot.bound,
  inject: () => Promise.resolve(),
}

export const FAULTS: readonly Fault[] = [
  {
    id: 'restart',
    name: 'rolling restart',
    hasGoal: true,
    bound: gossipDelayBound.bound,
    inject: (cluster) => cluster.restartAll(),
  },
  {
    id: 'kill',
    name: 'node killed, and started again',
    hasGoal: true,
    bound: gossipDelayBound.bound,
    async inject(cluster, node) {
      await endNode(cluster.named(node), 'SIGKILL')
      await after(DEAD_MS)
      await cluster.startNamed(node)
    },
  },
  {
    id: 'cut',
    name: 'node cut off from the others for 4 s',
    hasGoal: true,
    bound: () => boundOfSplit(splitInTwo(1), CUT_MS / 1_000)(threeNodes),
    async inject(cluster, node) {
      const others = cluster.names.filter((name) => name !== node)
      cluster.proxy.separate([node], others)
      await after(CUT_MS)
      cluster.proxy.mend()
    },
  },
  {
    id: 'pause',
    name: 'node paused for 1 s',
    // Envoy asks it until a health check fails.
    hasGoal: false,
    bound: gossipDelayBound.bound,
    async inject(cluster, node) {
      cluster.named(node).process.kill('SIGSTOP')
      await after(PAUSE_MS)
      cluster.named(node).process.kill('SIGCONT')
    },
  },
]
