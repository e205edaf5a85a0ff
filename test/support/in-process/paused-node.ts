import { NO_EFFECTS } from '../../../cluster/outbox.ts'
import type { ClusterNode } from './memory-cluster.ts'

export interface Pause {
  readonly forMs: number
  /** The pause begins when the node gets this forward, counted from 1. */
  readonly atForward: number
  /** Whether the node still executes that forward, so that only its reply waits. */
  readonly isExecuted?: boolean
}

/** Lets a node of a `MemoryCluster` stand still once. It reads its messages afterwards. */
export function planPause({ driver }: ClusterNode, { forMs, atForward, isExecuted }: Pause): void {
  const { core } = driver
  const running = { receive: core.receive, tick: core.tick, drain: core.drain }
  const unread: Parameters<typeof core.receive>[] = []
  const resume = () => {
    Object.assign(core, running)
    for (const [from, message] of unread) core.receive(from, message, driver.timeMs())
    driver.flushSoon()
  }
  let forwards = 0
  core.receive = (...received) => {
    const begins = received[1].type === 'forward' && ++forwards === atForward
    if (begins && !isExecuted) unread.push(received)
    else running.receive.apply(core, received)
    if (!begins) return
    core.receive = (...later) => void unread.push(later)
    core.tick = () => false
    core.drain = () => ({ ...NO_EFFECTS, answers: [] })
    setTimeout(resume, forMs)
  }
}
