import type { Action } from '../../../cluster/message.ts'
import type { Random } from '../../../cluster/random.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { SETTLEMENT_RULE, settlementKey } from '../../../src/core/limiter/adjustments/settlement.ts'
import type { CheckRequest } from '../../../src/core/limiter/check.ts'
import type { ClientAnswer } from '../observer.ts'
import type { Simulation } from '../simulation.ts'

/** A range of durations in milliseconds, from which one is drawn. */
export interface MsRange {
  readonly min: number
  readonly max: number
}

/**
 * What a client does after an answer, at any node. For each answer the client draws corrections in
 * order, and performs the first one that applies.
 *
 * The bounds assume that clients refund at most what was admitted, and each admission once. A
 * client does not repeat a request that no node answers.
 */
export type Correction =
  /**
   * One admission in `oneIn` is refunded, in part or in whole, as when a client releases a slot.
   */
  | {
      readonly type: 'refund'
      readonly oneIn: number
      readonly afterMs: MsRange
      readonly whole?: boolean
    }
  /** One refusal in `oneIn` is followed by a penalty. */
  | {
      readonly type: 'penalty'
      readonly oneIn: number
      readonly cost: { readonly min: number; readonly max: number }
    }
  /** One refusal in `oneIn` takes the tokens that are left, as `drain_on_deny` does. */
  | { readonly type: 'drain'; readonly oneIn: number }
  /**
   * One admission in `oneIn` is a reservation. The tokens needed, up to twice the reserved ones,
   * are known after `afterMs`. The reservation stays unchanged if that is later than `lapsesMs`.
   * Some clients settle twice, as after a lost answer.
   */
  | {
      readonly type: 'settle'
      readonly oneIn: number
      readonly afterMs: MsRange
      readonly lapsesMs: number
    }

/** One settlement in this many is repeated. */
const REPEAT_ONE_IN = 4
/** Maximum attempts to settle one reservation. */
export const SETTLE_ATTEMPTS_MAX = 2
const NONCE_COUNT = 2 ** 31

interface Settlement {
  readonly reservation: ClientAnswer
  readonly tokensUsed: number
}

/** Corrects answers on behalf of the clients of one flow. */
export class CorrectionClient {
  readonly #world: Simulation
  readonly #corrections: readonly Correction[]
  /** Clients send nothing after this time. */
  readonly #untilMs: number
  readonly #random: Random
  /** Settlements in progress, by the request that marks the reservation as settled. */
  readonly #pendingSettlements = new Map<CheckRequest, Settlement>()

  constructor(
    world: Simulation,
    corrections: readonly Correction[],
    untilMs: number,
    random: Random,
  ) {
    this.#world = world
    this.#corrections = corrections
    this.#untilMs = untilMs
    this.#random = random
  }

  /** `isOwn`: whether a client of this flow sent the check. */
  onAnswer(clientAnswer: ClientAnswer, isOwn: boolean): void {
    const settlement = this.#pendingSettlements.get(clientAnswer.request)
    if (settlement !== undefined) {
      this.#pendingSettlements.delete(clientAnswer.request)
      if (clientAnswer.answer.type === 'answer' && clientAnswer.answer.allowed)
        this.#settle(clientAnswer.node, settlement)
    }
    if (!isOwn || clientAnswer.answer.type !== 'answer' || clientAnswer.request.cost === 0) return
    for (const correction of this.#corrections) {
      const followsRefusal = correction.type === 'penalty' || correction.type === 'drain'
      const applies = followsRefusal !== clientAnswer.answer.allowed
      if (!applies || this.#random.nextInt(correction.oneIn) > 0) continue
      this.#apply(correction, clientAnswer)
      return
    }
  }

  #apply(correction: Correction, clientAnswer: ClientAnswer): void {
    const { cost } = clientAnswer.request
    switch (correction.type) {
      case 'refund': {
        const refunded = correction.whole === true ? cost : 1 + this.#random.nextInt(cost)
        this.#scheduleAfter(correction.afterMs, () =>
          this.#adjust('refund', clientAnswer, refunded, this.#randomLiveNode()),
        )
        break
      }
      case 'penalty': {
        const penalty = this.#drawMs(correction.cost)
        this.#scheduleAfter(IMMEDIATELY, () =>
          this.#adjust('penalise', clientAnswer, penalty, this.#randomLiveNode()),
        )
        break
      }
      case 'drain':
        this.#scheduleAfter(IMMEDIATELY, () => {
          const request = { ...clientAnswer.request }
          const action = { action: 'drain', correctedAnswer: clientAnswer } as const
          this.#world.sendRequest(clientAnswer.node, request, action)
        })
        break
      case 'settle':
        this.#scheduleSettlement(correction, clientAnswer)
    }
  }

  #scheduleSettlement(
    { afterMs, lapsesMs }: Extract<Correction, { type: 'settle' }>,
    clientAnswer: ClientAnswer,
  ): void {
    const tokensUsed = this.#random.nextInt(2 * clientAnswer.request.cost + 1)
    const nonce = this.#random.nextInt(NONCE_COUNT)
    const settledAfterMs = this.#drawMs(afterMs)
    if (settledAfterMs > lapsesMs) {
      this.#scheduleAfter({ min: lapsesMs, max: lapsesMs }, () =>
        this.#world.expireReservation(clientAnswer),
      )
      return
    }
    const attempts = this.#random.nextInt(REPEAT_ONE_IN) === 0 ? SETTLE_ATTEMPTS_MAX : 1
    for (let attempt = 0; attempt < attempts; attempt++) {
      this.#scheduleAfter(
        { min: settledAfterMs, max: settledAfterMs + attempt * REPEAT_WITHIN_MS },
        () => {
          this.#claimSettlement(clientAnswer, tokensUsed, nonce, this.#randomLiveNode())
        },
      )
    }
  }

  /**
   * The first step of a settlement, as in `src/runtime/checks/reservations.ts`: claims the reservation, so
   * that only one settlement takes effect.
   */
  #claimSettlement(
    reservation: ClientAnswer,
    tokensUsed: number,
    nonce: number,
    node: NodeId | undefined,
  ): void {
    if (node === undefined) return
    const { rule, key } = reservation.request
    const keyHash = settlementKey({ key: this.#world.keyHash(rule, key), nonce })
    const request = { rule: SETTLEMENT_RULE.name, key, cost: 1 }
    this.#world.scheduleAt(this.#world.nowMs, () => {
      this.#pendingSettlements.set(request, { reservation, tokensUsed })
      this.#world.sendRequest(node, request, { keyHash, correctedAnswer: reservation })
    })
  }

  /** The second step, at the node that accepted the claim: refunds or charges the difference. */
  #settle(node: NodeId, { reservation, tokensUsed }: Settlement): void {
    const { cost } = reservation.request
    const action = tokensUsed < cost ? 'refund' : 'penalise'
    this.#world.scheduleAt(this.#world.nowMs, () => {
      this.#adjust(action, reservation, Math.abs(tokensUsed - cost), node)
    })
  }

  #adjust(
    action: Action,
    correctedAnswer: ClientAnswer,
    cost: number,
    node: NodeId | undefined,
  ): void {
    if (node === undefined || cost === 0) return
    const request: CheckRequest = { ...correctedAnswer.request, cost }
    this.#world.sendRequest(node, request, { action, correctedAnswer })
  }

  #scheduleAfter(range: MsRange, callback: () => void): void {
    const atMs = this.#world.nowMs + this.#drawMs(range)
    if (atMs < this.#untilMs) this.#world.scheduleAt(atMs, callback)
  }

  #drawMs({ min, max }: MsRange): number {
    return min + this.#random.nextInt(max - min + 1)
  }

  #randomLiveNode(): NodeId | undefined {
    const { listeningNodes } = this.#world
    return listeningNodes[this.#random.nextInt(Math.max(1, listeningNodes.length))]
  }
}

const REPEAT_WITHIN_MS = 500
const IMMEDIATELY: MsRange = { min: 0, max: 0 }

/**
 * Whether corrections of a rule take tokens in addition to those of checks, even when none are
 * left.
 */
export function mayChargeExtra(
  workload: readonly { readonly rule: string; readonly corrections?: readonly Correction[] }[],
  rule: string,
): boolean {
  return workload.some((flow) => {
    return flow.rule === rule && flow.corrections?.some(({ type }) => type !== 'refund') === true
  })
}
