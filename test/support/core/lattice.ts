/**
 * A join semilattice: merging states can only move them upwards.
 *
 * Every implementation satisfies these laws, and one property test suite checks them
 * (`test/support/core/lattice-laws.ts`):
 *
 * - commutative: `merge(a, b)` equals `merge(b, a)`
 * - associative: `merge(a, merge(b, c))` equals `merge(merge(a, b), c)`
 * - idempotent: `merge(a, a)` equals `a`
 * - bottom: `merge(bottom(), a)` equals `a`
 *
 * Lost, duplicated and reordered updates can therefore delay convergence, but never prevent or
 * corrupt it. Source: Shapiro, Preguiça, Baquero, Zawirski, "Conflict-free Replicated Data Types",
 * 2011.
 */
export interface Lattice<State> {
  /** The least state: that of a replica without any updates. */
  bottom(): State
  /** The least upper bound of both states. Does not modify its arguments. */
  merge(a: State, b: State): State
  equals(a: State, b: State): boolean
}
