import type { RuleAnswer } from '../../../src/rules/evaluation/rule-answer.ts'
import type { Feature } from '../../../src/rules/validation/feature-pairs.ts'
import { differenceOf } from '../../model/expected-answer.ts'
import { hasPermitsAndOthers } from '../../model/limit.ts'
import type { Result } from '../../model/play.ts'
import { exactly, least } from '../../model/usage-log.ts'
import { MemoryCluster } from '../../support/in-process/memory-cluster.ts'
import type { Asker } from './limit-sources.ts'
import { Operator } from './operator.ts'
import { limitsOfCall, Requests, UnexpectedError } from './requests.ts'
import {
  type Account,
  costMaxOf,
  FOLLOW_MS,
  freeOf,
  RuleLedger,
  remainingOf,
} from './rule-ledger.ts'
import {
  type Budget,
  type Change,
  type Check,
  type Correction,
  describe,
  NODES,
  type Quota,
  regionOf,
  rulesOf,
  type Sequence,
  type Series,
  type Step,
  WAIT_MS,
} from './sequence.ts'
import { type Outcome, type Request, Verdict } from './verdict.ts'

/** Between two steps. It is longer than a lease lasts. */
const GAP_MS = 150
/** A node may repeat a refusal for half a second after a refund. Counts spread within this time, too. */
const GOSSIP_MS = 700
/** With `overshoot`: until the owner has all reports, and all nodes know if the key is near a limit. */
const REPORT_MS = 1_500
/** Until all nodes have noticed a split, or its end. */
const NOTICE_MS = 3_000
/** A check that is answered later has waited. */
const HELD_MS = 50
/** A patient client gives up after so many refusals in a row that have named a short wait. */
const RETRIES_MAX = 30

interface Reservation {
  readonly id: string
  readonly cost: number
  readonly other: Account | undefined
  readonly asker: Asker
  readonly node: number
}

/** Plays a sequence until an answer differs from the ledger. */
export async function play(sequence: Sequence, seed: number): Promise<Result> {
  const { key, file, steps } = sequence
  const regions = (name: string) => regionOf(file, Number(name.slice(1)) - 1)
  const cluster = await MemoryCluster.start(NODES, rulesOf(file, key), regions, seed)
  const play = new Play(cluster, sequence)
  let played = 0
  try {
    while (played < steps.length && play.wrong.length === 0) await play.do(steps[played++] as Step)
  } catch (error) {
    if (!(error instanceof UnexpectedError)) throw error
    play.wrong.push(error.message)
  } finally {
    cluster.stop()
  }
  const { lines, features, judged, wrong } = play
  return { lines, played, features, judged, wrong, isDegraded: false }
}

class Play {
  readonly lines: string[] = []
  readonly features: (readonly Feature[])[] = []
  readonly wrong: string[] = []
  judged = 0
  readonly #cluster: MemoryCluster
  readonly #main: RuleLedger
  readonly #other: RuleLedger
  readonly #operator: Operator
  readonly #requests: Requests
  readonly #startMs = Date.now()
  readonly #hasOvershoot: boolean
  #wasHeld = false
  #reservation: Reservation | undefined
  /** The answers of the present step, and how often each came in a row. */
  #answers: { readonly text: string; times: number }[] = []

  constructor(cluster: MemoryCluster, { key, file }: Sequence) {
    const { other } = file
    this.#cluster = cluster
    this.#hasOvershoot = file.properties.overshoot !== undefined
    this.#main = new RuleLedger(file)
    this.#other = new RuleLedger({ properties: {}, limits: { free: other, pro: other }, other })
    this.#operator = new Operator(cluster, this.#main.sources, key)
    this.#requests = new Requests(cluster, key, this.#main.sources)
  }

  async do(step: Step): Promise<void> {
    await this.#awaitReports(step)
    const atMs = String(Date.now() - this.#startMs).padStart(6)
    const cut = 'cut' in step ? step.cut : undefined
    this.#answers = []
    try {
      if (cut !== undefined) await this.#setCut(cut, true)
      await this.#send(step)
      if (cut !== undefined) await this.#setCut(cut, false)
    } finally {
      const answers = this.#answers.map(({ text, times }) =>
        times > 1 ? `${times} × ${text}` : text,
      )
      this.lines.push(`${atMs} ms  ${describe(step)}  ${answers.slice(-6).join('; ')}`)
    }
    await this.#cluster.pause(GAP_MS)
  }

  /**
   * A request waits for the reports of other nodes, so the ledger needs no tolerance for `overshoot`.
   * Changes and restarts do not wait, and neither do held checks in a row, which the owner decides.
   */
  async #awaitReports(step: Step): Promise<void> {
    const isHeld = 'isHeld' in step && step.isHeld === true
    const isRequest = 'cost' in step || ['read', 'use up', 'reset'].includes(step.action)
    if (this.#hasOvershoot && isRequest && !(isHeld && this.#wasHeld)) {
      await this.#cluster.pause(REPORT_MS)
      for (const { deciders } of this.#cluster.nodes) deciders.clear()
    }
    this.#wasHeld = isHeld
  }

  /** Whether a side of a short split may admit the whole limit. */
  #hasWholeLimit(side = 1): boolean {
    const policy = this.#main.properties.on_partition
    return policy === 'open' || policy === 'fair' || (policy === 'closed' && side > 1 / 2)
  }

  async #send(step: Step): Promise<unknown> {
    switch (step.action) {
      case 'check':
      case 'reserve':
        return this.#check(step)
      case 'series':
        return this.#series(step)
      case 'read':
        await this.#cluster.pause(this.#main.properties.regions ? FOLLOW_MS + GOSSIP_MS : GOSSIP_MS)
        return this.#check({ ...step, action: 'check', cost: 0 }, { isQuiet: true })
      case 'use up':
        return this.#useUp(step.node)
      case 'budget':
        return this.#call(step)
      case 'quota':
        return this.#useQuota(step)
      case 'refund':
      case 'penalty':
        return this.#correct(step)
      case 'settle':
        return this.#settle(step)
      case 'reset':
        return this.#reset(step.node)
      case 'restart':
        this.#main.restart()
        this.#other.restart()
        return this.#cluster.restart(step.node)
      case 'pause':
        return this.#cluster.pause(step.ms)
      default:
        return this.#change(step)
    }
  }

  async #setCut(node: number, isCut: boolean): Promise<void> {
    await this.#cluster.pause(GOSSIP_MS)
    this.#cluster.setCut(node, isCut)
    if (isCut) this.#main.mayRecount()
    // Allotments outlast a cut by some seconds.
    await this.#cluster.pause(this.#main.properties.regions ? 2.5 * NOTICE_MS : NOTICE_MS)
  }

  /** A cost above the burst is lowered to it. */
  async #check(check: Check, more: Partial<Request> = {}): Promise<RuleAnswer> {
    const { action, node, isHeld, asksUsage } = check
    const accounts = this.#accountsOf(check)
    const cost = Math.min(check.cost, ...accounts.map(costMaxOf))
    const sentMs = Date.now()
    const { answer, id } = await this.#requests.check({ ...check, cost })
    const acted = this.#takeDeciders(node)
    const hasShare = 'cut' in check && !this.#hasWholeLimit(sideOf(check))
    const needsOwner = action === 'reserve' || isHeld || asksUsage || cost === 0 || hasShare
    if (needsOwner && acted.includes('overshoot'))
      this.wrong.push('admitted at once, expected the owner')
    if (isHeld && Date.now() - sentMs > HELD_MS) acted.push('waiting')
    this.#judge({ accounts, cost, isHeld, asksUsage, side: sideOf(check), ...more }, answer, acted)
    if (action !== 'reserve' || id === undefined || answer.reason === 'shadow') return answer
    const { tier, sent } = this.#main.sources
    const [, other] = accounts
    this.#reservation = { id, cost, other, asker: { tier, sent }, node }
    return answer
  }

  async #series({ times, gapMs, ...series }: Series): Promise<void> {
    for (let sent = 0; sent < times && this.wrong.length === 0; sent++) {
      await this.#check({ ...series, action: 'check' }, { isInSeries: true })
      await this.#cluster.pause(gapMs)
    }
  }

  /** Asks for what is certainly left, and waits as long as refusals say. */
  async #useUp(node: number): Promise<void> {
    for (let retries = 0; this.wrong.length === 0;) {
      const free = freeOf(this.#main.account(node))
      const cost = Math.max(1, free.min)
      const { allowed, reason, retryAfterMs } = await this.#check({ action: 'check', node, cost })
      if (free.min <= 0) return
      retries = allowed && reason !== 'shadow' ? 0 : retries + 1
      if (retries > RETRIES_MAX)
        this.wrong.push(`a patient client does not get the last ${free.min}`)
      // A shadow rule names no wait. Its drain empties the fast limit at each refusal, until a second passes.
      const shadowMs = this.#main.properties.drain_on_deny ? REPORT_MS : GOSSIP_MS
      const waitMs = reason === 'shadow' ? shadowMs : retryAfterMs
      const gapMs = this.#hasOvershoot ? REPORT_MS : GAP_MS
      await this.#cluster.pause(Math.max(gapMs, Math.min(WAIT_MS, waitMs)))
    }
  }

  async #call(budget: Budget): Promise<void> {
    const { tier, sent } = this.#main.sources
    const asker = { tier, sent: limitsOfCall(sent) }
    const accounts = this.#accountsOf(budget, asker)
    const cost = chargeableOf(accounts, budget.cost)
    const outcome = await this.#requests.call({ ...budget, cost }, asker.sent)
    for (const { counters, limits } of cost < 0 ? accounts : []) {
      for (const counter of counters) counter.refund(-cost, limits)
    }
    const request = { accounts, cost: Math.max(0, cost), isReport: true, side: sideOf(budget) }
    const acted = this.#hasOvershoot ? this.#takeDeciders(budget.node) : []
    this.#judge(request, outcome, ['envoy_budgets', ...acted])
    if (cost < 0) await this.#cluster.pause(GOSSIP_MS)
  }

  /** The only Envoy gets all that is left. Regions have a share, too. */
  async #useQuota(quota: Quota): Promise<void> {
    const accounts = this.#accountsOf(quota, { tier: this.#main.sources.tier, sent: undefined })
    const left = least(accounts.map((account) => remainingOf(account, Date.now())))
    const { regions } = this.#main.properties
    if (regions) await this.#cluster.pause(FOLLOW_MS)
    const { burst, admitted } = await this.#requests.useQuota(quota)
    const max = Math.max(0, least(accounts.map(freeOf)).max)
    this.#note(`burst ${burst}`)
    this.wrong.push(...differenceOf('burst', burst, { min: regions ? 0 : left.min, max }))
    const acted: Feature[] = [...accounts[0].features, 'envoy_quotas']
    this.features.push(accounts.length > 1 ? [...acted, 'several_rules'] : acted)
    for (const account of accounts) account.rule.charge(account, exactly(admitted))
  }

  async #correct({ action, cost: wanted, node }: Correction): Promise<void> {
    const account = this.#main.account(node)
    const cost = action === 'refund' ? wanted : chargeableOf([account], wanted)
    if (cost === 0) return
    const answer = await this.#requests.adjust(
      action === 'refund' ? action : 'penalise',
      cost,
      node,
    )
    if (action === 'penalty') this.#main.charge(account, exactly(cost))
    else for (const counter of account.counters) counter.refund(cost, account.limits)
    this.#judge({ accounts: [account], cost: 0 }, answer, [])
    await this.#cluster.pause(GOSSIP_MS)
  }

  /** It corrects the counters of the reservation. A later check shows the result. */
  async #settle({ cost: wanted, node }: Correction): Promise<void> {
    const reservation = this.#reservation
    if (reservation === undefined) return
    const present = this.#main.account(reservation.node, reservation.asker)
    const accounts = [present, reservation.other ?? []].flat()
    const reserved = reservation.cost
    const cost = Math.min(wanted, reserved + chargeableOf(accounts, wanted))
    this.#reservation = undefined
    this.#note(describeAnswer(await this.#requests.settle(reservation.id, cost, node)))
    for (const account of accounts) {
      const limits = account.counters.flatMap((counter) => counter.limits)
      // Beside other limits all permits return.
      const returned = hasPermitsAndOthers(limits) ? reserved : reserved - cost
      if (returned > 0) for (const counter of account.counters) counter.refund(returned, limits)
      if (cost > reserved) account.rule.charge({ ...account, limits }, exactly(cost - reserved))
    }
    await this.#cluster.pause(GOSSIP_MS)
    await this.#check({ action: 'check', node, cost: 0 })
    this.features.push([...(this.features.pop() ?? []), 'reservations'])
  }

  async #reset(node: number): Promise<void> {
    const account = this.#main.account(node)
    const wasUsed = account.counters.some(({ isUsed }) => isUsed)
    const answer = await this.#requests.adjust('reset', 0, node)
    this.#main.reset(account)
    this.#reservation = undefined
    this.#judge({ accounts: [account], cost: 0 }, answer, wasUsed ? ['reset'] : [])
    await this.#cluster.pause(GOSSIP_MS)
  }

  async #change(change: Change): Promise<void> {
    const { sources } = this.#main
    if (!sources.isPossible(change)) return
    sources.change(change)
    const error = await this.#operator.change(change)
    if (error !== undefined) this.wrong.push(error)
    this.#main.applyLimits()
    this.#main.mayRecount()
  }

  #accountsOf(request: Check | Budget | Quota, asker?: Asker): Request['accounts'] {
    const main = this.#main.account(request.node, asker)
    return request.isJoint ? [main, this.#other.account(request.node)] : [main]
  }

  /** The features by which another node than the owner has decided the limits for all regions. */
  #takeDeciders(node: number): Feature[] {
    const { deciders } = this.#cluster.node(node)
    const ways = [...deciders].filter(([counter]) => /^main(?!@$)/.test(counter))
    deciders.clear()
    const { leases, regions, overshoot } = this.#main.properties
    return ways.flatMap(([, decidedBy]): Feature[] => {
      if (decidedBy === 'at_once' && overshoot) return ['overshoot']
      if (decidedBy === 'lease' && leases) return ['leases']
      return decidedBy === 'region' && regions ? ['regions'] : []
    })
  }

  #judge(request: Request, outcome: Outcome | RuleAnswer, acted: readonly Feature[]): void {
    const verdict = new Verdict(request, outcome)
    this.#note(`${request.cost}: ${describeAnswer(outcome)}`)
    this.wrong.push(...verdict.wrong)
    if (verdict.isExact) this.judged += 1
    this.features.push([...verdict.features, ...acted])
  }

  #note(text: string): void {
    const last = this.#answers.at(-1)
    if (last?.text === text) last.times += 1
    else this.#answers.push({ text, times: 1 })
  }
}

function sideOf({ node, cut }: Check | Budget): number | undefined {
  if (cut === undefined) return undefined
  return (node === cut ? 1 : NODES - 1) / NODES
}

function chargeableOf(accounts: readonly Account[], wanted: number): number {
  const counters = accounts.flatMap((account) => account.counters)
  return Math.min(wanted, ...counters.map(({ chargeable }) => chargeable))
}

function describeAnswer(outcome: Outcome | RuleAnswer): string {
  const { allowed, reason = allowed ? 'OK' : 'OVER_LIMIT', remaining, retryAfterMs } = outcome
  const decider = 'decidedBy' in outcome ? ` by ${outcome.decidedBy}` : ''
  return `${reason}${decider}, ${remaining} left${retryAfterMs ? `, retry in ${retryAfterMs}` : ''}`
}
