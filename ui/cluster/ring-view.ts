import type { Overview } from '../../src/insight/overview/cluster-overview.ts'
import { byId, setText, svgElement } from '../dom/element.ts'
import { listed, plural, tenthsOfPercent } from '../dom/numbers.ts'
import { keyShares } from './key-shares.ts'
import type { NodeColours } from './node-colours.ts'
import type { ShownMember } from './shown-members.ts'

const RADIUS = 76
const FORMER_RADIUS = 90
const LABEL_RADIUS = 99
/** Longer names, or more of them, are only in the table. */
const LABEL_LENGTH_MAX = 8
const LABELS_MAX = 16
const FULL_TURN = 2 * Math.PI

/**
 * The picture of who owns how many keys. The keys of a failed node keep their place and have the
 * colours of those who have taken them over.
 */
export class RingView {
  readonly #colours: NodeColours
  #homes: readonly string[] = []
  #drawn = ''

  constructor(colours: NodeColours) {
    this.#colours = colours
  }

  update(members: readonly ShownMember[], ring: Overview['ring']): void {
    const owners = ownersOf({ members, ring })
    // A node that has joined has taken its keys from all others.
    if (owners.some((owner) => !this.#homes.includes(owner))) this.#homes = owners
    const conditions = members.map(({ condition }) => condition)
    const drawn = JSON.stringify([this.#homes, owners, conditions])
    if (drawn === this.#drawn) return
    this.#drawn = drawn

    this.#draw(members, owners)
    const present = members.filter(({ share }) => share > 0)
    const shares = keyShares(members)
    const texts = present.map(({ id, name }) => `${name} ${tenthsOfPercent(shares.get(id) ?? 0)}`)
    byId('ring').setAttribute('aria-label', `Who owns how many keys: ${listed(texts)}`)
    setText(byId('ring-count'), `${present.length}`)
    setText(byId('ring-unit'), plural(present.length, 'node').replace(/^\S+ /, ''))
  }

  #draw(members: readonly ShownMember[], owners: readonly string[]): void {
    const memberOf = new Map(members.map((member) => [member.id, member]))
    const nameOf = (id: string) => memberOf.get(id)?.name ?? id
    const homes = ringArcs(members, this.#homes, owners)
    const hasLabels = homes.length <= LABELS_MAX
    const parts = homes.flatMap(({ home, start, end, arcs }) => {
      const name = nameOf(home)
      const bands = arcs.map((arc) => {
        const isSilent = memberOf.get(arc.owner)?.condition === 'silent'
        const colour = this.#colours.classOf(nameOf(arc.owner))
        return svgElement('path', {
          class: `band ${colour}${isSilent ? ' silent' : ''}`,
          d: outline(arc, RADIUS),
        })
      })
      const isGone = arcs.every(({ owner }) => owner !== home)
      const former = { class: `former ${this.#colours.classOf(name)}` }
      const line = svgElement('path', { ...former, d: outline({ start, end }, FORMER_RADIUS) })
      const isLabelled = hasLabels && name.length <= LABEL_LENGTH_MAX
      return [
        ...bands,
        ...(isGone ? [line] : []),
        ...(isLabelled ? [label(name, (start + end) / 2, isGone)] : []),
      ]
    })
    byId('ring-bands').replaceChildren(...parts)
  }
}

function label(name: string, turn: number, isGone: boolean): Element {
  const [x, y] = pointAt(LABEL_RADIUS, turn)
  const side = Math.sin(turn * FULL_TURN)
  const anchor = Math.abs(side) < 0.2 ? 'middle' : side > 0 ? 'start' : 'end'
  const attributes = { x, y, dy: '0.35em', 'text-anchor': anchor, class: isGone ? 'gone' : '' }
  return svgElement('text', attributes, name)
}

/** Clockwise from the top. */
function outline({ start, end }: Omit<RingArc, 'owner'>, radius: number): string {
  const size = `${radius} ${radius}`
  // An arc cannot end where it begins.
  if (end - start > 0.999) {
    return `M0 ${-radius}A${size} 0 1 1 0 ${radius}A${size} 0 1 1 0 ${-radius}`
  }
  const isLong = end - start > 0.5 ? 1 : 0
  return `M${pointAt(radius, start).join(' ')}A${size} 0 ${isLong} 1 ${pointAt(radius, end).join(' ')}`
}

function pointAt(radius: number, turn: number): readonly [string, string] {
  const angle = turn * FULL_TURN
  return [(radius * Math.sin(angle)).toFixed(2), (-radius * Math.cos(angle)).toFixed(2)]
}

/** A part of the picture. Positions are fractions of a turn. */
interface RingArc {
  /** The id of the member that owns these keys. */
  readonly owner: string
  readonly start: number
  readonly end: number
}

/** The keys of one member, and who owns them now: others, if it has failed. */
interface HomeArcs {
  readonly home: string
  readonly start: number
  readonly end: number
  readonly arcs: readonly RingArc[]
}

/** The owner of each sector of a ring, as an id. */
function ownersOf({ members, ring }: Pick<Overview, 'members' | 'ring'>): string[] {
  return ring.map((owner) => members[owner]?.id ?? '')
}

/**
 * Arranges the sectors by the member that owned them before, in the order of `members`. On the real
 * ring, the parts of a member are too small and too many to be seen.
 */
export function ringArcs(
  members: readonly { readonly id: string }[],
  homes: readonly string[],
  owners: readonly string[],
): HomeArcs[] {
  const places = new Map(members.map(({ id }, place) => [id, place]))
  const byPlace = ([a]: readonly [string, unknown], [b]: readonly [string, unknown]) =>
    (places.get(a) ?? -1) - (places.get(b) ?? -1)
  const sectorsOf = new Map<string, Map<string, number>>()
  for (const [sector, owner] of owners.entries()) {
    const home = homes[sector] ?? owner
    const sectors = sectorsOf.get(home) ?? new Map<string, number>()
    sectorsOf.set(home, sectors.set(owner, (sectors.get(owner) ?? 0) + 1))
  }
  let end = 0
  return [...sectorsOf].sort(byPlace).map(([home, sectors]) => {
    const start = end
    const arcs = [...sectors].sort(byPlace).map(([owner, count]) => {
      const arc = { owner, start: end, end: end + count / owners.length }
      end = arc.end
      return arc
    })
    return { home, start, end, arcs }
  })
}
