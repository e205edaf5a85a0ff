import type { Logger } from 'pino'
import type { Membership } from '../../../cluster/membership/membership.ts'
import type { MemberRecord } from '../../../cluster/message.ts'
import type { Discovery } from '../../../cluster/transport.ts'
import type { Driver } from '../driver.ts'

/** Stable codes, listed in docs/reference/errors.md. */
export type RefusedOrderCode =
  | 'unknown_member'
  | 'ambiguous_member'
  | 'member_alive'
  | 'invalid_address'
  | 'not_clustered'
  | 'too_many_seeds'

/** The command was refused and changed nothing. */
export interface RefusedOrder {
  readonly type: 'refused'
  readonly code: RefusedOrderCode
  /** The reason, and how to fix it. */
  readonly detail: string
}

export interface Forgotten {
  readonly type: 'forgotten'
  readonly id: string
  readonly name: string
}

export interface Joined {
  readonly type: 'joined'
  readonly address: string
}

/** Carries out the commands of an operator about the members of the cluster. */
export class ClusterAdmin {
  /** The addresses of all successful calls of `join`. */
  readonly addedSeeds = new Set<string>()
  readonly #driver: Driver
  readonly #discovery: Discovery | undefined
  readonly #log: Logger

  /** `discovery`: undefined if the node has no cluster. */
  constructor(driver: Driver, discovery: Discovery | undefined, log: Logger) {
    this.#driver = driver
    this.#discovery = discovery
    this.#log = log
  }

  forget(member: string): Forgotten | RefusedOrder {
    const driver = this.#driver
    const outcome = forgetMember(driver.core.replica.membership, member, driver.timeMs())
    if (outcome.type === 'forgotten') {
      this.#log.warn({ event: 'member_dismissed', id: outcome.id, name: outcome.name })
      driver.flushSoon()
    }
    return outcome
  }

  join(address: string): Joined | RefusedOrder {
    const outcome = addSeed(this.#discovery, address)
    if (outcome.type !== 'joined') return outcome
    this.addedSeeds.add(address)
    this.#log.info({ event: 'seed_added', address })
    return outcome
  }
}

/** Removes a dead member; see `Membership.forceLeave`. `idOrName` may be a name if it is unique. */
function forgetMember(
  membership: Membership,
  idOrName: string,
  nowMs: number,
): Forgotten | RefusedOrder {
  const found = findMembers(membership, idOrName)
  const [member, another] = found
  if (member === undefined)
    return adminError('unknown_member', unknownMemberDetail(membership, idOrName))
  const quoted = JSON.stringify(idOrName)
  if (another !== undefined) {
    const ids = found.map(({ id, state }) => `${id} (${state})`).join(', ')
    return adminError(
      'ambiguous_member',
      `${found.length} members are called ${quoted}: name its id, one of ${ids}`,
    )
  }
  const { id, name } = member
  if (membership.forceLeave(id, nowMs) === 'dismissed') return { type: 'forgotten', id, name }
  if (id === membership.self.id) {
    return adminError(
      'member_alive',
      `${quoted} is the node that was asked: stop it, and it leaves by itself`,
    )
  }
  const why = membership.isLinked(id) ? 'a link to it is open' : 'it has been heard just now'
  return adminError(
    'member_alive',
    `${quoted} is alive, according to this node: ${why}. Stop it, and it leaves by itself; after a power failure, try again when the link is closed`,
  )
}

/** Ids are unique, names are not: a restarted pod has the same name and a new id. */
function findMembers(membership: Membership, idOrName: string): MemberRecord[] {
  const byId = membership.records.filter(({ id }) => id === idOrName)
  return byId.length > 0 ? byId : membership.records.filter(({ name }) => name === idOrName)
}

/** Maximum number of members in an error message. */
const MEMBERS_LISTED_MAX = 10

function unknownMemberDetail({ records, self }: Membership, idOrName: string): string {
  const others = records.filter(({ id }) => id !== self.id).map(({ name }) => name)
  const known =
    others.length === 0
      ? 'this node knows no other member'
      : others.slice(0, MEMBERS_LISTED_MAX).join(', ')
  return `no member is called ${JSON.stringify(idOrName)} (known: ${known})`
}

/** Adds an address at which this node looks for members. */
function addSeed(discovery: Discovery | undefined, address: string): Joined | RefusedOrder {
  if (discovery === undefined) {
    return adminError('not_clustered', 'this node is alone by configuration: give it --peer-listen')
  }
  try {
    if (discovery.join(address)) return { type: 'joined', address }
  } catch (error) {
    if (!(error instanceof Error)) throw error
    return adminError('invalid_address', error.message)
  }
  return adminError(
    'too_many_seeds',
    'this node has the maximum number of seeds, or is stopping: restart it with other --seeds',
  )
}

function adminError(code: RefusedOrderCode, detail: string): RefusedOrder {
  return { type: 'refused', code, detail }
}
