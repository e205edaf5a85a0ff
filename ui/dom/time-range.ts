import { byId } from './element.ts'

const HOUR_MS = 3_600_000

/** How far back the events and the usage of a key are shown. */
export class TimeRange {
  readonly #select = byId<HTMLSelectElement>('range')

  /** As the API writes it. */
  get since(): string {
    return `${this.#select.value}h`
  }

  get lengthMs(): number {
    return Number(this.#select.value) * HOUR_MS
  }

  /** Such as `last 7 days`. */
  get text(): string {
    return this.#select.selectedOptions[0]?.text ?? ''
  }

  onChange(listener: () => void): void {
    this.#select.addEventListener('change', listener)
  }
}
