import { type Actor, countsDebts, debtActorsOf, type NodeId } from '../../../../crdt/node-id.ts'
import { type Scope, scopeOf } from '../../../../crdt/summary.ts'
import { CREDIT, DEBT } from './key-table.ts'

/** Maximum number of actors with counts. Counts of further actors are not kept. */
export const ACTORS_MAX = 4_096
/** A full table still needs numbers for the summaries that make room in it. */
const SUMMARIES_RESERVED = 1_024

/** Index of the node's own actor. */
export const SELF = 0
/**
 * Rows of this actor contain what their key has used under other limits. They are derived from the
 * counts in other tables, so they are not sent.
 */
export const ELSEWHERE = 1
/** The actors under which this node counts debts: see `debtActorsOf`. */
export const DEBT_ACTORS: readonly number[] = [2, 3, 4]
/** The actor of the tokens that this node gives back from debts. */
export const DEBT_CREDIT = 5
/** The actors whose admissions this node writes. */
export const OWN_ACTORS: readonly number[] = [SELF, ...DEBT_ACTORS]

/**
 * Assigns small numbers to actors, so that a row needs only one word for its writer. A number is
 * reused when no row has it any more: actors of old incarnations disappear with their slices.
 */
export class ActorTable {
  readonly self: Actor
  readonly #actors: (Actor | undefined)[]
  readonly #tags: number[]
  readonly #scopes: Scope[]
  /** The flags of each actor's rows. */
  readonly #rowFlags: number[] = [0, 0]
  readonly #isMember: (actor: Actor) => boolean
  #summaries = 0
  readonly #rowCounts: number[] = [1, 1]
  /** The actor numbers of each node: one per incarnation, so usually only one. */
  readonly #numbersByNode = new Map<NodeId, number[]>()
  readonly #freeNumbers: number[] = []
  /** The number of this node's credits, while a row has any. Only the table sets it. */
  creditNumber: number | undefined

  /** `isMember`: whether the process of an actor is a living member of the cluster. */
  constructor(self: Actor, isMember: (actor: Actor) => boolean = () => false) {
    this.self = self
    this.#isMember = isMember
    this.#scopes = [scopeOf(self), scopeOf(self)]
    this.#actors = [self, self]
    this.#tags = [digestTag(actorName(self)), 0]
    this.#numbersByNode.set(self.node, [SELF])
    const debtActors = debtActorsOf(self)
    for (const actor of [...debtActors, { ...(debtActors[0] as Actor), credit: true } as const]) {
      this.retain(this.register(actor) as number)
    }
  }

  /**
   * Returns the number of an actor, and assigns one if it is new. Undefined when the table is full.
   */
  register(actor: Actor): number | undefined {
    const numbers = this.#numbersByNode.get(actor.node) ?? []
    for (const known of numbers) if (isSameActor(this.get(known), actor)) return known
    const scope = scopeOf(actor)
    const room = ACTORS_MAX + DEBT_CREDIT + (scope.isSummary ? SUMMARIES_RESERVED : 0)
    if (this.#actors.length - this.#freeNumbers.length >= room) return undefined
    const number = this.#freeNumbers.pop() ?? this.#actors.length
    this.#scopes[number] = scope
    if (scope.isSummary) this.#summaries += 1
    this.#actors[number] = actor
    this.#tags[number] = digestTag(actorName(actor))
    this.#rowFlags[number] = (actor.credit ? CREDIT : 0) | (countsDebts(actor) ? DEBT : 0)
    this.#rowCounts[number] = 0
    this.#numbersByNode.set(actor.node, [...numbers, number])
    return number
  }

  /**
   * Calls `act` with the number of this node's credits. The number stays valid even if `act` removes
   * the last row with credits to make room. Returns undefined when the table is full.
   */
  withCredit<Result>(act: (credit: number) => Result): Result | undefined {
    const { node, incarnation } = this.self
    const credit = this.creditNumber ?? this.register({ node, incarnation, credit: true })
    if (credit === undefined) return undefined
    this.creditNumber = credit
    this.retain(credit)
    const result = act(credit)
    this.release(credit)
    return result
  }

  /** Whether only this node writes the counts of an actor. */
  isOwn({ node, incarnation }: Actor): boolean {
    if (node !== this.self.node) return false
    return OWN_ACTORS.some((own) => this.get(own).incarnation === incarnation)
  }

  /** Whether the actor may write further counts. */
  isRunning(number: number): boolean {
    const actor = this.get(number)
    return this.isOwn(actor) || this.#isMember(actor)
  }

  get hasSummaries(): boolean {
    return this.#summaries > 0
  }

  /** The same object for as long as the actor has its number. */
  scope(number: number): Scope {
    return this.#scopes[number] as Scope
  }

  nodes(): NodeId[] {
    return [...this.#numbersByNode.keys()]
  }

  scopes(): Scope[] {
    return this.#scopes.filter((_, number) => this.#actors[number] !== undefined)
  }

  isCredit(number: number): boolean {
    return (this.rowFlags(number) & CREDIT) !== 0
  }

  /** `CREDIT` and `DEBT`, as far as they apply to the rows of an actor. */
  rowFlags(number: number): number {
    return this.#rowFlags[number] as number
  }

  get(number: number): Actor {
    const actor = this.#actors[number]
    if (actor === undefined) throw new Error(`no actor has the number ${number}`)
    return actor
  }

  /** The actor's fingerprint in digests; the same on every node. */
  tag(number: number): number {
    return this.#tags[number] as number
  }

  /** Adds a row to the actor. */
  retain(number: number): void {
    this.#rowCounts[number] = (this.#rowCounts[number] as number) + 1
  }

  /** Removes a row from the actor. Its number becomes free with the last row. */
  release(number: number): void {
    const rows = (this.#rowCounts[number] as number) - 1
    this.#rowCounts[number] = rows
    if (rows > 0) return
    if (number === this.creditNumber) this.creditNumber = undefined
    if (this.scope(number).isSummary) this.#summaries -= 1
    const { node } = this.get(number)
    const numbers = (this.#numbersByNode.get(node) ?? []).filter((other) => other !== number)
    if (numbers.length === 0) this.#numbersByNode.delete(node)
    else this.#numbersByNode.set(node, numbers)
    this.#actors[number] = undefined
    this.#freeNumbers.push(number)
  }
}

function actorName({ node, incarnation, credit }: Actor): string {
  return `${node}#${incarnation}${credit === true ? '-' : ''}`
}

function isSameActor(a: Actor, b: Actor): boolean {
  return a.incarnation === b.incarnation && a.credit === b.credit
}

/** FNV-1a. */
function digestTag(name: string): number {
  let hash = 0x811c9dc5
  for (let at = 0; at < name.length; at++) {
    hash = Math.imul(hash ^ name.charCodeAt(at), 0x01000193)
  }
  return hash >>> 0
}
