import { printable } from '../../src/base/terminal/printable.ts'

/**
 * An input for a key. Browsers remove line ends from the text of an input, and so would change the
 * key. This one shows them escaped, and returns the exact key until somebody edits the text.
 * Spaces around a typed key come from copying it, so they are left out.
 */
export class KeyInput {
  readonly #element: { value: string }
  #key = ''

  constructor(element: { value: string }) {
    this.#element = element
  }

  get value(): string {
    const { value } = this.#element
    return value === printable(this.#key) ? this.#key : value.trim()
  }

  set value(key: string) {
    this.#key = key
    this.#element.value = printable(key)
  }
}
