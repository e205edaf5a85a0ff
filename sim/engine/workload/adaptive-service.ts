import type { Random } from '../../../cluster/random.ts'
import { TICK_MS } from '../../../cluster/timing.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { AdaptTargets } from '../../../src/control/adaptive/controller/factor.ts'
import type { RequestGroup } from '../../../src/control/adaptive/controller/load-totals.ts'
import {
  type Question,
  REPORT_TIMEOUT_MS,
  type Report,
  ROUND_MS,
  RuleController,
} from '../../../src/control/adaptive/controller/rule-controller.ts'
import type { Hold } from '../../../src/control/adaptive/controller/shared-state.ts'
import type { Host } from '../host/host.ts'
import type { ClientAnswer } from '../observer.ts'
import type { Simulation } from '../simulation.ts'
import { ToyService } from './toy-service.ts'

/**
 * A service behind a rule with `adapt`. It gets a request for each admitted check. Applications report
 * the latency to the node that they asked, until the faults end. Times count from when the cluster is ready.
 */
export interface AdaptiveService extends AdaptTargets {
  readonly rule: string
  /** Requests that it serves in a second, in order of time. The first entry applies from the start. */
  readonly capacities: readonly { readonly atMs: number; readonly perS: number }[]
  /** Reports arrive up to this long after their request has ended. Default: at once. */
  readonly reportLateMs?: number
  /** The share of the questions between nodes that get no answer. Default: 0. */
  readonly lostShare?: number
  /** What a broken application reports, again and again. Default: nothing. */
  readonly falseReport?: RequestGroup & { readonly everyMs: number }
  /** What operators order. Default: nothing. */
  readonly orders?: readonly AdaptOrder[]
}

/** `forMs` is 0 to let the rule adapt again. */
export interface AdaptOrder {
  readonly atMs: number
  readonly node: NodeId
  readonly type: Hold['type']
  readonly forMs: number
}

/**
 * The full limits return within this time after the last report: 15 s of silence, then 10 % in each
 * round. Reports that nodes still hold, and a change of the leader, take some more rounds.
 */
export const RETURN_MS = 35_000

/** What each request takes besides its time in the queue. */
const WORK_MS = 50
/** Applications give up after this time, and report it as the latency. */
const TIMEOUT_MS = 5_000
const QUESTION_DELAY_MS = 1

/**
 * Runs a service and the controllers of its rule, as `src/control/adaptive/adaptive-limits.ts` does in
 * production. Their questions do not use the links, but they share the cuts of the network.
 */
export class AdaptiveRunner {
  readonly #world: Simulation
  readonly #service: AdaptiveService
  readonly #random: Random
  readonly #toy: ToyService
  readonly #controllers = new WeakMap<Host, RuleController>()
  #untilMs = 0

  constructor(world: Simulation, service: AdaptiveService) {
    this.#world = world
    this.#service = service
    this.#random = world.randomStream(`service ${service.rule}`)
    this.#toy = new ToyService(service.capacities[0]?.perS ?? 1, WORK_MS)
  }

  /** Times are those of the simulation. Applications report until `untilMs`. */
  start(readyMs: number, untilMs: number): void {
    const world = this.#world
    const { capacities, orders = [] } = this.#service
    this.#untilMs = untilMs
    world.addObserver({
      onAnswer: (seen) => this.#serve(seen),
      onNodeStart: (id) => this.#startController(id),
    })
    for (const id of world.liveNodes) this.#startController(id)
    for (const { atMs, perS } of capacities) {
      world.scheduleAt(readyMs + atMs, () => {
        this.#toy.perS = perS
      })
    }
    for (const { atMs, node, type, forMs } of orders) {
      world.scheduleAt(readyMs + atMs, () => {
        this.#run(node, (controller, nowMs) => this.#ask(node, controller.hold(type, forMs, nowMs)))
      })
    }
    this.#reportFalsely()
  }

  #startController(id: NodeId): void {
    const world = this.#world
    const { rule } = this.#service
    const host = world.host(id)
    const hash = world.keyHash(rule, rule).hi
    this.#controllers.set(host, new RuleController(rule, hash, this.#service))
    const round = () => {
      if (!host.isAlive) return
      world.scheduleAt(world.nowMs + ROUND_MS, round)
      if (!host.isPaused) this.#lead(id, host)
    }
    world.scheduleAt(world.nowMs + this.#random.nextInt(ROUND_MS), round)
    this.#askFirst(id, host)
  }

  #askFirst(id: NodeId, host: Host): void {
    if (!host.isAlive) return
    const world = this.#world
    this.#run(id, (controller) => {
      const question = controller.firstQuestion(host.node.replica.membership)
      if (question !== undefined) {
        this.#ask(id, question, (reports) => {
          if (host.isAlive) this.#run(id, (_, nowMs) => controller.learn(reports, nowMs))
        })
      } else if (world.nodeIds.length > 1) {
        world.scheduleAt(world.nowMs + TICK_MS, () => this.#askFirst(id, host))
      }
    })
  }

  #lead(id: NodeId, host: Host): void {
    this.#run(id, (controller, nowMs) => {
      const question = controller.startRound(host.node.replica.membership, nowMs)
      if (question === undefined) return
      this.#ask(id, question, (reports) => {
        if (!host.isAlive) return
        this.#run(id, (_, endMs) => {
          const news = controller.endRound(reports, endMs)
          if (news !== undefined) this.#ask(id, news)
        })
      })
    })
  }

  /** Asks the node itself and all active members. */
  #ask(from: NodeId, question: Question, onEnd?: (reports: readonly Report[]) => void): void {
    const world = this.#world
    const asked = [from, ...world.host(from).node.replica.membership.otherActiveMembers()]
    const reports: Report[] = []
    let isOpen = true
    const end = () => {
      if (isOpen) onEnd?.([...reports])
      isOpen = false
    }
    const answer = (id: NodeId) => {
      if (!world.network.path(from, id).isOpen && id !== from) return
      this.#run(id, (controller, nowMs) => {
        const report = controller.answer(question, nowMs)
        if (id === from || this.#isDelivered(id, from)) reports.push(report)
        if (reports.length === asked.length) world.scheduleAt(world.nowMs + QUESTION_DELAY_MS, end)
      })
    }
    for (const id of asked) world.scheduleAt(world.nowMs + QUESTION_DELAY_MS, () => answer(id))
    world.scheduleAt(world.nowMs + REPORT_TIMEOUT_MS, end)
  }

  #isDelivered(from: NodeId, to: NodeId): boolean {
    const isLost = this.#random.nextInt(100) < 100 * (this.#service.lostShare ?? 0)
    return !isLost && this.#world.network.path(from, to).isOpen
  }

  /** Runs an input in the process of a node, which then applies the percent of its controller. */
  #run(id: NodeId, input: (controller: RuleController, nowMs: number) => void): void {
    const host = this.#world.host(id)
    const controller = this.#controllers.get(host) as RuleController
    host.runInput(() => {
      input(controller, host.nowMs)
      host.changePercent(controller.name, Math.round(controller.factorAt(host.nowMs).percent))
    })
  }

  #serve({ node, request, action = 'check', answer }: ClientAnswer): void {
    const world = this.#world
    const { rule, reportLateMs = 0 } = this.#service
    if (request.rule !== rule || action !== 'check' || answer.type !== 'answer') return
    if (!answer.allowed || world.nowMs >= this.#untilMs) return
    const latencyMs = Math.min(TIMEOUT_MS, this.#toy.take(world.nowMs))
    const lateMs = (answer.delayMs ?? 0) + latencyMs + this.#random.nextInt(reportLateMs + 1)
    world.scheduleAt(world.nowMs + lateMs, () => this.#report(node, { latencyMs }))
  }

  #reportFalsely(): void {
    const world = this.#world
    const { falseReport } = this.#service
    if (falseReport === undefined || world.nowMs >= this.#untilMs) return
    this.#report(world.nodeIds[0] as NodeId, falseReport)
    world.scheduleAt(world.nowMs + falseReport.everyMs, () => this.#reportFalsely())
  }

  #report(node: NodeId, requests: RequestGroup): void {
    if (this.#world.nowMs >= this.#untilMs) return
    this.#controllers.get(this.#world.host(node))?.report([requests])
  }
}
