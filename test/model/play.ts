import { isInvalid, type Judgement, judgeCheck } from './check-model.ts'
import { type Client, type EnvoyReply, KEEPING_NODE, type Reply } from './client.ts'
import { describeReply, describeStep } from './descriptions.ts'
import { type DescriptorSteps, judgeCall } from './envoy-model.ts'
import { featuresOf } from './features.ts'
import type { KeyStep } from './key-model.ts'
import { Keys } from './keys.ts'
import { REMEMBERED_MS, RememberedRefusals } from './remembered-refusals.ts'
import { judgeSettlement, type Reservation, reservationOf } from './reservation-model.ts'
import type { Check, EnvoyCall, Part, Sequence, Settlement, Step } from './sequence.ts'
import { exactly } from './usage-log.ts'
import { type Waiter, WaitingModel } from './waiting-model.ts'

export interface Result {
  /** What was done and answered, one line each. */
  readonly lines: readonly string[]
  /** The number of steps that were played. */
  readonly played: number
  /** The features of each request whose answer was compared. */
  readonly features: readonly (readonly string[])[]
  /** How many of these answers were compared with one exact value. Absent if they are not counted. */
  readonly judged?: number
  /** What is wrong with the last answer; empty if all are right. */
  readonly wrong: readonly string[]
  /** Whether a node was unreachable or late, so that answers need not be exact. */
  readonly isDegraded: boolean
}

interface HeldCheck extends Waiter {
  readonly check: Check
  readonly caller: AbortController
  reply?: Reply | undefined
}

/** Refusals that last longer are not waited for. */
const RETRY_MAX_MS = 2_500

/**
 * Plays a sequence until an answer differs from the model. The names of its keys begin with
 * `keyPrefix`, which must be new.
 */
export async function play(sequence: Sequence, client: Client, keyPrefix: string): Promise<Result> {
  const play = new Play(sequence, client, keyPrefix)
  let played = 0
  try {
    for (const step of sequence.steps) {
      if (play.isOver) break
      played += 1
      await play.do(step)
    }
    await play.awaitHeldChecks()
  } finally {
    await play.close()
  }
  const { lines, features, wrong, isDegraded } = play
  return { lines, played, features, wrong: isDegraded ? [] : wrong, isDegraded }
}

class Play {
  readonly lines: string[] = []
  readonly features: (readonly string[])[] = []
  readonly wrong: string[] = []
  isDegraded = false
  readonly #client: Client
  readonly #keys: Keys
  readonly #startMs: number
  readonly #waiting = new WaitingModel()
  readonly #remembered = new RememberedRefusals()
  #held: HeldCheck[] = []
  #reservations: Reservation[] = []
  #refused: { readonly check: Check; readonly untilMs: number } | undefined
  #corrected = { atMs: 0, node: 0 }

  constructor({ rules }: Sequence, client: Client, keyPrefix: string) {
    this.#client = client
    this.#keys = new Keys(rules, keyPrefix)
    this.#startMs = client.nowMs
  }

  get isOver(): boolean {
    return this.isDegraded || this.wrong.length > 0
  }

  async do(step: Step): Promise<void> {
    if ('node' in step) await this.#pause(this.#gapMs(step.node))
    if (this.isOver) return
    await this.#send(step)
    // The request may have made room for a held check.
    await this.#pause(0)
  }

  async awaitHeldChecks(): Promise<void> {
    while (this.#held.length > 0 && !this.isOver) await this.#pause(RETRY_MAX_MS)
  }

  async close(): Promise<void> {
    for (const { caller } of this.#held) caller.abort()
    await this.#client.pause(0)
    this.#client.close()
  }

  /** The answer to several steps does not show if one of them is a repeated refusal. */
  #gapMs(node: number): number {
    const client = this.#client
    if (!client.forwards) return client.nextGapMs()
    const mayRepeat = this.#keys.count > 1 && node !== this.#corrected.node
    const correctedUntilMs = mayRepeat ? this.#corrected.atMs + REMEMBERED_MS : 0
    const untilMs = Math.max(correctedUntilMs, this.#remembered.outdatedUntilMs(node))
    return Math.max(client.nextGapMs(), untilMs - client.nowMs)
  }

  async #send(step: Step): Promise<void> {
    switch (step.action) {
      case 'pause':
        this.#write(step)
        return this.#pause(step.ms)
      case 'retry':
        return this.#retry(step.node)
      case 'check':
      case 'reserve':
        return step.isHeld ? this.#hold(step) : this.#check(step)
      case 'give up':
        return this.#giveUp()
      case 'envoy':
        return this.#call(step)
      case 'refund':
      case 'penalty':
        return this.#correct(step)
      case 'settle':
        return this.#settle(step)
      case 'reset':
        return this.#reset(step)
      case 'send':
        this.#keys.sent = step.limits
        return this.#write(step)
      case 'set':
        return this.#set(step)
    }
  }

  /** Judges the answers of held checks as they come. */
  async #pause(ms: number): Promise<void> {
    const client = this.#client
    const endMs = client.nowMs + ms
    do {
      await client.pause(Math.max(0, endMs - client.nowMs))
      if (this.#held.length > 0 && !this.isOver) this.#judgeHeldChecks()
    } while (client.nowMs < endMs && !this.isOver)
  }

  async #retry(node: number): Promise<void> {
    if (this.#refused === undefined) return
    const { check, untilMs } = this.#refused
    const waitMs = Math.max(0, untilMs - this.#client.nowMs)
    if (waitMs > RETRY_MAX_MS) return
    await this.#pause(waitMs)
    if (!this.isOver) await this.#check({ ...check, action: 'check', node })
  }

  async #check(check: Check): Promise<void> {
    const { action, parts, maxWaitMs, node } = check
    const reply = await this.#client.ask(action, this.#keys.bodyOf(check), node)
    const steps = this.#stepsOf(parts, node)
    const waitMs = exactly(maxWaitMs ?? 0)
    const patience =
      maxWaitMs === undefined ? undefined : { maxWaitMs, delayMs: waitMs, slotMs: waitMs }
    const isTimed = this.#client.forwards && !this.#client.hasVirtualTime
    const judged = isTimed ? this.#remembered.withEarlyTimes(reply, steps, node) : reply
    const judgement = this.#isRepeated(reply) ? { wrong: [] } : judgeCheck(steps, judged, patience)
    this.#concludeCheck(check, steps, reply, judgement, [])
    if (reply.allowed === false) {
      this.#refused = { check, untilMs: reply.atMs.max + reply.retryAfterMs + 5 }
    }
    await this.#awaitOwners(node)
  }

  /** Real nodes hold one check of a sequence at a time. */
  async #hold(check: Check): Promise<void> {
    const client = this.#client
    const { action, parts, maxWaitMs = 0, node } = check
    const caller = new AbortController()
    const steps = this.#stepsOf(parts, node)
    const held: HeldCheck = { check, steps, sentMs: client.nowMs, maxWaitMs, caller }
    this.#write(check)
    this.#held.push(held)
    this.#waiting.add(held)
    const answered = client
      .hold(action, this.#keys.bodyOf(check), node, caller.signal)
      .then((reply) => {
        held.reply = reply
      })
    if (client.hasVirtualTime) return
    await answered
    await this.#awaitOwners(node)
  }

  #judgeHeldChecks(): void {
    this.wrong.push(
      ...(this.#client.hasVirtualTime ? this.#waiting.overdue(this.#client.nowMs) : []),
    )
    this.#waiting.dropPlaces(this.#client.nowMs)
    const answered = this.#held.filter(({ reply }) => reply !== undefined)
    this.#held = this.#held.filter(({ reply }) => reply === undefined)
    // A check may be refused because of a younger one that was allowed at the same time.
    const refused = answered.filter(({ reply }) => reply?.allowed !== true)
    const allowed = answered.filter(({ reply }) => reply?.allowed === true)
    for (const held of refused) this.#waiting.release(held)
    for (const held of [...allowed, ...refused]) {
      const { check, steps, sentMs } = held
      const reply = held.reply as Reply
      const events = [
        ...(this.#waiting.isQueued(held) ? ['behind another check'] : []),
        ...(reply.atMs.max - sentMs > 200
          ? [reply.allowed ? 'allowed later' : 'refused later']
          : []),
      ]
      const judgement = this.#waiting.judge(held, reply, answered.length > 1)
      this.#concludeCheck(check, steps, reply, judgement, events)
    }
    for (const held of answered) this.#waiting.remove(held)
  }

  async #giveUp(): Promise<void> {
    const [held] = this.#held
    if (held === undefined) return
    held.caller.abort()
    await this.#client.pause(0)
    this.#held.shift()
    this.#waiting.remove(held)
    this.#waiting.note(this.#client.nowMs)
    this.#write({ action: 'give up' })
    this.features.push([this.#held.length > 0 ? 'given up before another check' : 'given up'])
  }

  #concludeCheck(
    check: Check,
    steps: readonly KeyStep[],
    reply: Reply,
    { wrong, taken }: Judgement,
    events: readonly string[],
  ): void {
    if (reply.reservation !== undefined && taken !== undefined) {
      this.#reservations.push(reservationOf(steps, taken, reply, this.#keys.sentIfApplied))
    }
    this.#remembered.noteCheck(check, steps, reply)
    const lacksId =
      check.action === 'reserve' &&
      reply.reservation === undefined &&
      reply.allowed &&
      steps.some(({ key, cost }) => cost > 0 && !key.isShadow)
    this.#conclude(
      check,
      steps,
      reply,
      lacksId ? [...wrong, 'expected a reservation'] : wrong,
      events,
    )
  }

  async #call(call: EnvoyCall): Promise<void> {
    const { node } = call
    const reply = await this.#client.call(this.#keys.requestOf(call), node)
    const descriptors = call.descriptors.map(({ keys, hits, isRefund }): DescriptorSteps => {
      const parts = keys.map((key) => ({ key, cost: hits ?? (call.hits || 1) }))
      const steps = this.#stepsOf(parts, node)
      const isReport = hits !== undefined || isInvalid(steps)
      return { steps, kind: isRefund ? 'refund' : isReport ? 'report' : 'check' }
    })
    const wrong = judgeCall(descriptors, reply, node === KEEPING_NODE)
    this.#conclude(
      call,
      descriptors.flatMap(({ steps }) => steps),
      reply,
      wrong,
    )
    await this.#awaitOwners(node)
    this.#corrected = { atMs: this.#client.nowMs, node }
  }

  async #correct(step: Step & { readonly action: 'refund' | 'penalty' }): Promise<void> {
    const { action, key, cost, node } = step
    const reply = await this.#client.ask(action, this.#keys.namedBodyOf(step), node)
    const steps = this.#stepsOf([{ key, cost: 0 }], node)
    for (const one of steps) one.key.correct(one, action === 'refund' ? -cost : cost, reply.atMs)
    this.#corrected = { atMs: reply.atMs.max, node }
    this.#conclude(step, steps, reply, this.#judgeQuestion(steps, reply))
  }

  async #settle(step: Settlement): Promise<void> {
    const reservation = this.#reservations.at(-1 - step.skipped)
    if (reservation === undefined) return
    const cost = this.#keys.costsOf(step, reservation.steps)
    const body = typeof cost === 'number' ? { cost } : { costs: Object.fromEntries(cost) }
    const reply = await this.#client.ask(
      'settle',
      { reservation: reservation.id, ...body },
      step.node,
    )
    this.#corrected = { atMs: reply.atMs.max, node: step.node }
    const limitsOf = ({ key }: KeyStep) => this.#keys.set ?? reservation.sent ?? key.rule.limits
    // It corrects the region of the reservation, but its answer is that of the node that is asked.
    const region = this.#client.regionOf(step.node)
    const settled = judgeSettlement(reservation, cost, reply, limitsOf)
    const wrong =
      'wrong' in settled
        ? settled.wrong
        : this.#judgeQuestion(
            settled.steps.map((one) => ({ ...one, region })),
            reply,
          )
    this.#conclude(step, reservation.steps, reply, wrong)
  }

  async #reset(step: Step & { readonly action: 'reset' }): Promise<void> {
    const { key, node } = step
    const reply = await this.#client.ask('reset', this.#keys.subjectOf(key), node)
    const [sent] = this.#stepsOf([{ key, cost: 0 }], node) as [KeyStep]
    const reset = { ...sent, limits: this.#keys.set ?? sent.key.rule.limits }
    reset.key.reset(reset)
    this.#corrected = { atMs: reply.atMs.max, node }
    // The model does not know what a settlement returns after a reset.
    this.#reservations = this.#reservations.filter(({ steps }) =>
      steps.every((one) => one.key !== reset.key),
    )
    this.#conclude(step, [reset], reply, this.#judgeQuestion([reset], reply))
  }

  async #set(step: Step & { readonly action: 'set' }): Promise<void> {
    const client = this.#client
    this.isDegraded = !(await client.setLimits(this.#keys.subjectOf(0), step.limits, step.node))
    this.#keys.set = step.limits
    for (const one of this.#stepsOf([{ key: 0, cost: 0 }], step.node))
      one.key.change(one, client.nowMs)
    this.#corrected = { atMs: client.nowMs, node: step.node }
    this.#write(step)
  }

  /** The answer to a correction is that of a check with cost 0. */
  #judgeQuestion(steps: readonly KeyStep[], reply: Reply): readonly string[] {
    return this.#isRepeated(reply) ? [] : judgeCheck(steps, reply).wrong
  }

  #isRepeated({ decidedBy, atMs }: Reply): boolean {
    return decidedBy === 'cache' && atMs.min - this.#corrected.atMs < REMEMBERED_MS
  }

  #stepsOf(parts: readonly Part[], node: number): readonly KeyStep[] {
    return parts.map((part) => this.#keys.stepOf(part, this.#client.regionOf(node)))
  }

  /** A node answers before the owners have got back the tokens of a refused check. */
  async #awaitOwners(node: number): Promise<void> {
    const client = this.#client
    if (this.#keys.count === 1) return
    const sentMs = client.nowMs
    const refused = await client.awaitOwners(this.#keys.subjects, node)
    const parts = refused.map((key) => ({ key, cost: 0 }))
    this.#remembered.noteRefusal(this.#stepsOf(parts, node), node, {
      min: sentMs,
      max: client.nowMs,
    })
  }

  #conclude(
    step: Step,
    steps: readonly KeyStep[],
    reply: Reply | EnvoyReply,
    wrong: readonly string[],
    events: readonly string[] = [],
  ): void {
    const { consistency = 'exact', isLate = false } = reply
    this.isDegraded ||= isLate || consistency !== 'exact'
    if (!this.isDegraded) this.features.push([...featuresOf(step, steps, reply), ...events])
    this.wrong.push(...wrong)
    this.#waiting.note(this.#client.nowMs)
    this.#write(step, describeReply(reply))
  }

  #write(step: Step, answer = ''): void {
    const atMs = String(this.#client.nowMs - this.#startMs).padStart(6)
    this.lines.push(`${atMs} ms  ${describeStep(step)}${answer}`)
  }
}
