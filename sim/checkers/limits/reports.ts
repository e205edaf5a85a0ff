import type {
  AdmissionReport,
  OvershootSyncMessage,
} from '../../../cluster/overshoot/overshoot-message.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { keyHashHex } from '../../engine/admission-ledger.ts'
import { RECOVERY_MS } from '../../engine/experiment.ts'
import { getOrCreate } from '../../engine/maps.ts'
import type { Simulation } from '../../engine/simulation.ts'
import { currentActorOf } from '../model/reference-model.ts'
import type { Oracle } from '../oracle.ts'

/**
 * Invariant 47: each check that is admitted at once is booked once, by the end of the recovery. Reports are
 * lost only with a process: those that it has admitted, and those that it has got and not acknowledged.
 * Invariant 1 bounds their tokens. Nothing is judged beside a node that sends wrong frames or has other rules.
 */
export const reportsCountOnce: Oracle = {
  invariant: 47,
  name: 'reports count once',
  watch({ world, experiment, timeline, judges, report }) {
    if (!experiment.rules.some(({ overshoot }) => overshoot)) return {}
    const accounts = new ReportAccounts(world)
    world.scheduleAt(timeline.recoveryStartMs + RECOVERY_MS - 1, () => {
      const hadLiar = world.nodeIds.some((id) => timeline.wasByzantine(id))
      for (const { key, admitted, booked, mayBeLost } of accounts.balances()) {
        if (!judges(!hadLiar && !timeline.rulesDiffer)) continue
        if (booked <= admitted && booked >= admitted - mayBeLost) continue
        report(`${key}: ${admitted} admitted at once, ${booked} booked, ${mayBeLost} may be lost`)
      }
    })
    return {
      onAdmission({ node, key, cost, isAtOnce }) {
        if (isAtOnce) accounts.admit(node, key, cost)
      },
      onBooking: ({ key, cost }) => accounts.book(key, cost),
      onSend(from, outbound) {
        if (outbound.type === 'send' && outbound.message.type === 'overshoot-sync')
          accounts.onMessage(from, outbound.to, outbound.message)
      },
    }
  },
}

/** Invariant 48: a side of a split that has only a share of a limit admits nothing at once. */
export const atOnceNeedsWholeLimit: Oracle = {
  invariant: 48,
  name: 'no admission at once under a share',
  watch({ judges, report }) {
    return {
      onAnswer({ node, request, answer }) {
        if (answer.type !== 'answer' || answer.decidedBy !== 'at_once') return
        judges(true)
        if (answer.weight < 1)
          report(`${node} admitted ${request.key} at once with a share of ${answer.weight}`)
      },
    }
  },
}

interface Account {
  admitted: number
  booked: number
  /** By process: its admissions that no owner has acknowledged. */
  readonly held: Map<string, number>
}

interface OpenReport {
  readonly account: Account
  readonly cost: number
  readonly receiver: string
  isReturned: boolean
}

/** Follows the tokens of each key from their admission to their acknowledgement. */
class ReportAccounts {
  readonly #world: Simulation
  readonly #accounts = new Map<string, Account>()
  /** By the sending process, and by id. */
  readonly #openReports = new Map<string, Map<number, OpenReport>>()
  /** By both processes. A new link repeats reports up to this id. */
  readonly #lastIds = new Map<string, number>()

  constructor(world: Simulation) {
    this.#world = world
  }

  admit(node: NodeId, key: string, cost: number): void {
    const account = this.#accountOf(key)
    account.admitted += cost
    hold(account, this.#processOf(node), cost)
  }

  book(key: string, cost: number): void {
    this.#accountOf(key).booked += cost
  }

  onMessage(from: NodeId, to: NodeId, message: OvershootSyncMessage): void {
    const sender = `${from} ${message.incarnation}`
    const receiver = `${to} ${message.receiverIncarnation}`
    const sent = getOrCreate(this.#openReports, sender, () => new Map())
    const isNew = ({ id }: AdmissionReport) => id > (this.#lastIds.get(sender + receiver) ?? 0)
    for (const { id, hashHi, hashLo, cost } of message.reports.filter(isNew)) {
      const account = this.#accountOf(keyHashHex(hashHi, hashLo))
      sent.set(id, { account, cost, receiver, isReturned: false })
      this.#lastIds.set(sender + receiver, id)
    }
    for (const [id, open] of this.#openReports.get(receiver) ?? []) {
      if (open.receiver !== sender || id > message.acknowledgedId) continue
      // A returned report stays open, because the message that returns it may be lost.
      open.isReturned ||= message.returnedIds.includes(id)
      if (open.isReturned) continue
      this.#openReports.get(receiver)?.delete(id)
      hold(open.account, receiver, -open.cost)
    }
  }

  balances(): (Account & { readonly key: string; readonly mayBeLost: number })[] {
    const running = new Set(this.#world.liveNodes.map((id) => this.#processOf(id)))
    const atEnded = [...this.#openReports.values()]
      .flatMap((reports) => [...reports.values()])
      .filter(({ receiver }) => !running.has(receiver))
    return [...this.#accounts].map(([key, account]) => {
      const lost = [
        ...[...account.held].map(([process, tokens]) => (running.has(process) ? 0 : tokens)),
        ...atEnded.map((open) => (open.account === account ? open.cost : 0)),
      ]
      return { ...account, key, mayBeLost: lost.reduce((sum, tokens) => sum + tokens, 0) }
    })
  }

  #accountOf(key: string): Account {
    return getOrCreate(this.#accounts, key, () => ({ admitted: 0, booked: 0, held: new Map() }))
  }

  #processOf(node: NodeId): string {
    return `${node} ${currentActorOf(this.#world, node).incarnation}`
  }
}

function hold({ held }: Account, process: string, tokens: number): void {
  held.set(process, (held.get(process) ?? 0) + tokens)
}
