import type { MemberReport, NodeStatus } from '../../runtime/node-api.ts'
import type { DoctorResult } from '../../runtime/status/doctor-result.ts'

/** What is known about the keys of one member. */
export interface MemberKeys {
  readonly name: string
  /** The ids of its keys, beginning with the primary one. Undefined if it has not reported them. */
  readonly keys: readonly string[] | undefined
  /** Its keys in words, or why they are unknown. */
  readonly text: string
  /** Why it has not applied its present file. */
  readonly refused: string | undefined
}

/** The keys of all members that have not left. */
export function keysOfMembers({ members, keyrings = [] }: NodeStatus): MemberKeys[] {
  return members
    .filter(({ state }) => state !== 'left')
    .map((member) => {
      const { keys, refused } = keyrings.find(({ id }) => id === member.id) ?? {}
      const text = keys === undefined ? whyUnknown(member) : keysText(keys)
      return { name: member.name, keys, text, refused }
    })
}

/** `keys`: ids, beginning with the primary one. Equal keyrings have equal texts. */
export function keysText([primary, ...accepted]: readonly string[]): string {
  const others = accepted.length === 0 ? '' : `, also accepts ${accepted.toSorted().join(' ')}`
  return `primary key ${primary}${others}`
}

/** One text for each group of members with the same keys. */
export function describeGroups(members: readonly MemberKeys[]): string[] {
  return [...new Set(members.map(({ text }) => text))].map((text) => {
    const names = members.filter((member) => member.text === text).map(({ name }) => name)
    return `${names.toSorted().join(', ')}: ${text}`
  })
}

/** The check `keyring` of `weir doctor`. */
export function checkKeyring(status: NodeStatus): Omit<DoctorResult, 'check'> {
  const members = keysOfMembers(status)
  const known = members.filter(({ keys }) => keys !== undefined)
  const [first] = known
  if (first === undefined) return { result: 'pass', detail: 'no node reports a key' }
  const refusing = known.filter(({ refused }) => refused !== undefined)
  if (refusing.length > 0) {
    const names = refusing.map(({ name }) => name).join(', ')
    const detail = `the secret file is refused by ${names}: ${refusing[0]?.refused}`
    return { result: 'fail', detail, mend: 'correct the file before one of these nodes restarts' }
  }
  if (members.every(({ text }) => text === first.text))
    return { result: 'pass', detail: `all nodes: ${first.text}` }
  const detail = describeGroups(members).join('; ')
  // Other checks report silent members. Their keys only matter during a change.
  if (known.every(({ keys, text }) => keys?.length === 1 && text === first.text))
    return { result: 'pass', detail }
  const mend = 'give all nodes the same secret file before the next step of "weir keyring"'
  return { result: 'warn', detail, mend }
}

function whyUnknown({ state }: MemberReport): string {
  return state === 'active' || state === 'joining'
    ? 'has reported no keys'
    : 'does not answer, so its keys are unknown'
}
