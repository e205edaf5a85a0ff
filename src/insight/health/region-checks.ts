import type { MemberReport, NodeStatus } from '../../runtime/node-api.ts'
import type { DoctorResult } from '../../runtime/status/doctor-result.ts'

/** Health checks of the regions and capacities of the members. */

type Outcome = Omit<DoctorResult, 'check'>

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
  const unplaced = namesOf(known.filter(({ region }) => region === undefined))
  return {
    result: 'warn',
    detail: `each key of ${rules} keeps one owner despite regions: lease: no region on ${unplaced}`,
    mend: `restart ${unplaced} with --region, or remove regions from the rules`,
  }
}

export function checkCapacities({ members }: NodeStatus): Outcome {
  const known = describedMembers(members)
  const larger = known.filter(({ capacity = 1 }) => capacity > 1)
  if (larger.length === 0) return { result: 'pass', detail: 'all members have the same capacity' }
  const factors = larger.map(({ name, capacity }) => `${name} (${capacity} times)`)
  return { result: 'pass', detail: `more keys go to ${factors.join(', ')}` }
}

/** The members of the ring that have described themselves. */
function describedMembers(members: readonly MemberReport[]): MemberReport[] {
  return members.filter(({ state, settings }) => {
    return (state === 'active' || state === 'suspect') && settings !== null
  })
}

export function namesOf(members: readonly MemberReport[]): string {
  return members.map(({ name }) => name).join(', ')
}
