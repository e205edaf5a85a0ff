import { setTimeout as after } from 'node:timers/promises'
import { noOvershoot } from '../../../sim/scenarios/scenario.ts'
import { nowMs } from '../check-record.ts'
import type { ChaosCluster } from '../cluster.ts'
import { asIn, type Fault, NODES, next, usual } from './fault.ts'

/** For how long a node stays away, when it is not the point that it is back at once. */
const AWAY_MS = 2_500

/** Processes end without a word. */
export const CRASHES: readonly Fault[] = [
  {
    ...usual,
    ...asIn('kill-owner'),
    name: 'kill-owner',
    story: 'SIGKILL of the owner of a saturated key',
    strike: ({ cluster, owner }) => killAndWait(cluster, owner),
  },
  {
    ...usual,
    ...asIn('kill-owner-in-burst'),
    name: 'kill-owner-in-burst',
    story: 'SIGKILL of the owner 20 ms into a burst on an idle key',
    leadMs: 20,
    paceMs: 4,
    strike: ({ cluster, owner }) => killAndWait(cluster, owner),
  },
  {
    ...usual,
    name: 'kill-other',
    story: 'SIGKILL of a node that does not own the key',
    ...noOvershoot,
    strike: (stage) => killAndWait(stage.cluster, next(stage)),
  },
  {
    ...usual,
    ...asIn('kill-owner-and-successor'),
    name: 'kill-owner-and-successor',
    story: 'SIGKILL of the owner and of the node next in line, together',
    strike: (stage) => killAndWait(stage.cluster, stage.owner, next(stage)),
  },
  {
    ...usual,
    ...asIn('crash-and-restart'),
    name: 'kill-and-restart',
    joins: true,
    story: 'SIGKILL of the owner, which is started again at once',
    async strike({ cluster, owner }) {
      await cluster.kill(owner)
      await cluster.heal()
    },
  },
  {
    ...usual,
    ...asIn('rolling-kill'),
    name: 'rolling-kill',
    inARow: NODES.loopback,
    joins: true,
    story: 'SIGKILL of one node after the other, each started again after 2 s',
    async strike({ cluster, owner, successors }) {
      for (const name of [owner, ...successors]) {
        await cluster.kill(name)
        await after(2_000)
        await cluster.heal()
      }
    },
  },
  {
    ...usual,
    ...asIn('restart-of-all'),
    name: 'restart-of-all',
    story: 'SIGKILL of all nodes at once, and all are started again',
    async strike({ cluster }) {
      const fromMs = nowMs()
      await cluster.kill(...cluster.names)
      await cluster.heal()
      return { outage: { fromMs, toMs: nowMs() } }
    },
  },
]

async function killAndWait(cluster: ChaosCluster, ...names: string[]): Promise<undefined> {
  await cluster.kill(...names)
  await after(AWAY_MS)
}
