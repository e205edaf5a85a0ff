import type { MemberReport, NodeStatus } from '../node-api.ts'
import type { DoctorResult } from './doctor-result.ts'

/** Health checks of settings that have no effect until all members support them. */

type Outcome = Omit<DoctorResult, 'check'>

const RELEASE_WITHOUT_REGIONS = '0.2.0'

export function checkRegions({ members, leasedRules = [] }: NodeStatus): Outcome {
  if (leasedRules.length === 0) return { result: 'pass', detail: 'no rule has regions: lease' }
  const known = describedMembers(members)
  if (known.length < 2) return { result: 'pass', detail: 'a single node decides all keys' }
  const older = known.filter(isOlder)
  const unplaced = known.filter((member) => member.region === undefined && !isOlder(member))
  const rules = leasedRules.join(', ')
  if (older.length + unplaced.length === 0) {
    return { result: 'pass', detail: `all members have a region, so regions divide ${rules}` }
  }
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
    return { result: 'pass', detail: `more keys go to ${namesOf(larger)}` }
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
