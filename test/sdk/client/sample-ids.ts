/** What keys need of the class of MongoDB. */
export class ObjectId {
  readonly #hex: string

  constructor(hex: string) {
    this.#hex = hex
  }

  toString(): string {
    return this.#hex
  }

  toJSON(): string {
    return this.#hex
  }
}

/** Values that many users would share as text, or whose text changes. */
export const NO_IDS: readonly unknown[] = [
  Number.NaN,
  Number.POSITIVE_INFINITY,
  true,
  { id: 7 },
  { toString: 7 },
  Object.create(null),
  ['a'],
  Buffer.from('a'),
  new Map(),
  () => 'a',
]
