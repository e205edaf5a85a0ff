import type { MemberReport, NodeStatus } from '../../runtime/node-api.ts'
import type { DoctorResult } from '../../runtime/status/doctor-result.ts'

/** Health checks of settings that have no effect until all members support them. */

type Outcome = Omit<DoctorResult, 'check'>

const RELEASE_WITHOUT_REGIONS = '0.2.0'

export function checkRegions({ members, leasedRules = [] }: NodeStatus): Outcome {
  const known = describedMembers(members)
  const regions = known.flatMap(({ region }) => region ?? []).sort()
  const names = [...new Set(regions)]
  const alike = names.filter((one) => names.some((other) => differsInCase(one, other)))
  if (alike.length > 0) {
    const detail = `the regions ${alike.join(' and ')} differ only in case`
    return { result: 'warn', detail, mend: 'give all nodes of a region the same --region' }
  }
  const sizes = names.map((name) => `${regions.filter((one) => one === name).length} in ${name}`)
  const places = names.length === 0 ? 'no member has a region' : `members: ${sizes.join(', ')}`
  if (leasedRules.length === 0 || known.length < 2) return { result: 'pass', detail: places }
  const rules = leasedRules.join(', ')
  if (regions.length < known.length) return undividedRules(rules, known)
  return { result: 'pass', detail: `${places}; they divide ${rules}` }
}

function differsInCase(one: string, other: string): boolean {
  return one !== other && one.toLowerCase() === other.toLowerCase()
}

function undividedRules(rules: string, known: readonly MemberReport[]): Outcome {
  const older = known.filter(isOlder)
  const unplaced = known.filter((member) => member.region === undefined && !isOlder(member))
  const causes = [
    ...(older.length > 0 ? [olderText(older)] : []),
    ...(unplaced.length > 0 ? [`no region on ${namesOf(unplaced)}`] : []),
  ]
  const fixes = [
    ...(older.length > 0 ? [`upgrade ${namesOf(older)} with --region`] : []),
    ...(unplaced.length > 0 ? [`restart ${namesOf(unplaced)} with --region`] : []),
  ]
  return {
    result: 'warn',
    detail: `each key of ${rules} keeps one owner despite regions: lease: ${causes.join('; ')}`,
    mend: `${fixes.join(' and ')}, or remove regions from the rules`,
  }
}

export function checkCapacities({ members }: NodeStatus): Outcome {
  const known = describedMembers(members)
  const larger = known.filter(({ capacity = 1 }) => capacity > 1)
  if (larger.length === 0) return { result: 'pass', detail: 'all members have the same capacity' }
  const older = known.filter(isOlder)
  if (older.length === 0) {
    const factors = larger.map(({ name, capacity }) => `${name} (${capacity} times)`)
    return { result: 'pass', detail: `more keys go to ${factors.join(', ')}` }
  }
  return {
    result: 'warn',
    detail: `the capacity of ${namesOf(larger)} has no effect yet: ${olderText(older)}`,
    mend: `upgrade ${namesOf(older)}; until then all members own equally many keys`,
  }
}

/** The members of the ring that have described themselves. */
function describedMembers(members: readonly MemberReport[]): MemberReport[] {
  return members.filter(({ state, settings }) => {
    return (state === 'active' || state === 'suspect') && settings !== null
  })
}

function isOlder({ release }: MemberReport): boolean {
  return release === RELEASE_WITHOUT_REGIONS
}

function olderText(older: readonly MemberReport[]): string {
  return `release ${RELEASE_WITHOUT_REGIONS} runs on ${namesOf(older)}`
}

function namesOf(members: readonly MemberReport[]): string {
  return members.map(({ name }) => name).join(', ')
}
