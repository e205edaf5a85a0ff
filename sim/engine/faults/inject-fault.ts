import type { NodeId } from '../../../crdt/node-id.ts'
import type { CheckRequest } from '../../../src/core/limiter/check.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import type { Disk } from '../host/disk.ts'
import type { Host } from '../host/host.ts'
import { Processor } from '../host/processor.ts'
import type { Network } from '../network/network.ts'
import type { Observer } from '../observer.ts'
import type { Fault, TargetedCrash } from './fault.ts'

/** What faults need of the simulation. */
export interface FaultTarget {
  readonly network: Network
  readonly nowMs: number
  readonly liveNodes: readonly NodeId[]
  host(id: NodeId): Host
  disk(id: NodeId): Disk
  scheduleAt(atMs: number, callback: () => void): void
  sendRequest(node: NodeId, request: CheckRequest): void
  addObserver(observer: Observer): void
  kill(id: NodeId): void
  /** Starts a node that is down. */
  restart(id: NodeId, rules?: readonly Rule[]): void
  /** Shuts the node down in order, after `drainMs`. */
  leave(id: NodeId, drainMs: number): void
  useProcessor(id: NodeId, processor: Processor | undefined): void
  /** Gives the node its rules again. */
  reload(id: NodeId): void
  stepClock(id: NodeId, byMs: number): void
  /** Stops the node's monotonic clock for this time. */
  stopClock(id: NodeId, forMs: number): void
}

/** Applies a fault now. */
export function injectFault(world: FaultTarget, fault: Fault): void {
  const { network } = world
  switch (fault.type) {
    case 'kill':
      world.kill(fault.node)
      break
    case 'power-off':
      network.isolate(fault.node)
      world.host(fault.node).stop()
      break
    case 'start':
      world.restart(fault.node, fault.rules)
      break
    case 'leave':
      world.leave(fault.node, fault.drainMs)
      if (fault.gracePeriodMs !== undefined) killAfter(world, fault.node, fault.gracePeriodMs)
      break
    case 'pause':
      world.host(fault.node).pause(fault.forMs)
      if (fault.suspendsMachine === true) world.stopClock(fault.node, fault.forMs)
      break
    case 'slow':
      slowDown(world, fault)
      break
    case 'clog':
      network.clog(fault.from, fault.to, fault.forMs)
      break
    case 'split':
      cutBetweenSides(world, fault)
      break
    case 'cut-one-way':
      network.cutOneWay(fault.from, fault.to)
      break
    case 'cut':
      network.cut(fault.a, fault.b)
      break
    case 'heal':
      network.healAll()
      break
    case 'clock-step':
      world.stepClock(fault.node, fault.byMs)
      break
    case 'disk-hang':
      world.disk(fault.node).hang(world.nowMs + fault.forMs)
      break
    case 'disk-loss':
      world.disk(fault.node).applyFault(fault.harm)
      break
    case 'reload':
      world.reload(fault.node)
      break
    case 'targeted-crash':
      world.addObserver(targetedCrash(world, fault))
      break
    case 'byzantine':
      world.host(fault.node).byzantineBehaviour = fault.lie
      break
    default:
      fault satisfies never
  }
}

/** Kills the present process of the node, and not a later one. */
function killAfter(world: FaultTarget, node: NodeId, afterMs: number): void {
  const host = world.host(node)
  world.scheduleAt(world.nowMs + afterMs, () => {
    if (host.isAlive) world.kill(node)
  })
}

function slowDown(
  world: FaultTarget,
  { node, inputMs, cores, forMs }: Extract<Fault, { readonly type: 'slow' }>,
): void {
  const host = world.host(node)
  host.inputMs = inputMs
  if (cores !== undefined) world.useProcessor(node, new Processor({ cores }))
  world.scheduleAt(world.nowMs + forMs, () => {
    if (host.isAlive) world.useProcessor(node, undefined)
    host.resume()
  })
}

function cutBetweenSides(
  world: FaultTarget,
  { sides, rejectsAfterMs }: Extract<Fault, { readonly type: 'split' }>,
): void {
  const { network } = world
  sides.forEach((side, index) => {
    for (const other of sides.slice(index + 1)) {
      for (const a of side) {
        for (const b of other) {
          network.cut(a, b)
          if (rejectsAfterMs !== undefined)
            world.scheduleAt(world.nowMs + rejectsAfterMs, () => network.reject(a, b))
        }
      }
    }
  })
}

/**
 * An adversary that knows when nodes gossip. It waits for the node's next heartbeat, when there is
 * nothing to gossip about an unused bucket. Then it sends the node a whole burst of checks, and
 * kills it before it can gossip. As soon as the links are lost it sends the same burst to all other
 * nodes. None of them can know of the first burst, so this is the highest possible cost of an
 * owner's death.
 */
function targetedCrash(world: FaultTarget, { node, rule, key, checks }: TargetedCrash): Observer {
  let isWaiting = true
  return {
    onSend(from, outbound) {
      if (!isWaiting || from !== node || outbound.message.type !== 'heartbeat') return
      isWaiting = false
      const request = { rule, key, cost: 1 }
      world.scheduleAt(world.nowMs, () => {
        for (let sent = 0; sent < checks; sent++) world.sendRequest(node, request)
        world.kill(node)
      })
      world.scheduleAt(world.nowMs + LINK_LOSS_DETECTED_MS, () => {
        for (const other of world.liveNodes) {
          for (let sent = 0; sent < checks; sent++) world.sendRequest(other, request)
        }
      })
    },
  }
}

/** By then every other node has lost its link to the dead node. */
const LINK_LOSS_DETECTED_MS = 5
