import type { LimitInput, LimitsInput } from '../../src/rules/limits-input.ts'
import { byId, element } from '../dom/element.ts'

interface Row {
  /** Its settings besides the rate and the burst stay as they are. */
  readonly limit: LimitInput
  readonly root: HTMLElement
  /** Absent for permits, which have no rate. */
  readonly inputs?: { readonly rate: HTMLInputElement; readonly burst: HTMLInputElement }
}

/** The limits in the form, one in each row. A limit stays until the user removes its row. */
export class LimitRows {
  readonly #list = byId('limit-rows')
  #rows: Row[] = []
  #unedited = ''

  constructor() {
    byId('limit-add').addEventListener('click', () => this.#add({}).inputs?.rate.focus())
  }

  /** Undefined shows one empty row. */
  show(limits: LimitsInput | undefined): void {
    const hadFocus = this.#list.contains(document.activeElement)
    this.#rows = []
    this.#list.replaceChildren()
    for (const limit of typeof limits === 'object' ? limits : [{ rate: limits ?? '' }])
      this.#add(limit)
    this.#unedited = this.#text
    if (hadFocus) this.focus()
  }

  get isEdited(): boolean {
    return this.#text !== this.#unedited
  }

  get #text(): string {
    return JSON.stringify(this.#rows.map(editedLimit))
  }

  /** While other limits are on their way, an edit would be lost. */
  set isLocked(isLocked: boolean) {
    for (const input of this.#list.querySelectorAll('input')) input.readOnly = isLocked
  }

  focus(): void {
    const { rate } = this.#rows.find(({ inputs }) => inputs)?.inputs ?? {}
    rate?.focus()
    rate?.select()
  }

  /** Undefined if a rate is missing. The row then says so. */
  read(): LimitsInput | undefined {
    const empty = this.#rows.find(({ inputs }) => inputs?.rate.value.trim() === '')?.inputs?.rate
    if (empty !== undefined) {
      empty.setCustomValidity('Write a rate, such as 100/m.')
      empty.reportValidity()
      empty.setCustomValidity('')
      return undefined
    }
    const limits = this.#rows.map(editedLimit)
    return limits.length === 1 && limits[0]?.rate === 'unlimited' ? 'unlimited' : limits
  }

  #add(limit: LimitInput): Row {
    const { rate, burst, ...settings } = limit
    const inputs =
      limit.count === undefined
        ? { rate: textInput(rate, '100/m'), burst: textInput(burst, 'as the rate') }
        : undefined
    const remove = element('button', { type: 'button' }, 'Remove this limit')
    const others = Object.entries(settings).map(([name, value]) => `${name}: ${value}`)
    const root = element(
      'div',
      { class: 'fields' },
      ...(inputs ? [labelled('Rate', inputs.rate), labelled('Burst', inputs.burst)] : []),
      remove,
      ...(others.length > 0 ? [element('p', { class: 'note full' }, others.join(', '))] : []),
    )
    const row: Row = { limit, root, ...(inputs && { inputs }) }
    remove.addEventListener('click', () => {
      this.#rows = this.#rows.filter((one) => one !== row)
      root.remove()
      byId('limit-add').focus()
    })
    this.#rows.push(row)
    this.#list.append(root)
    return row
  }
}

function textInput(value: unknown, placeholder: string): HTMLInputElement {
  const text = `${value ?? ''}`
  return element('input', { value: text, placeholder, autocomplete: 'off', spellcheck: 'false' })
}

function labelled(text: string, input: HTMLInputElement): HTMLElement {
  return element('label', {}, text, input)
}

function editedLimit({ limit, inputs }: Row): LimitInput {
  if (inputs === undefined) return limit
  const { burst: _, ...settings } = limit
  const [rate, burst] = [inputs.rate.value.trim(), inputs.burst.value.trim()]
  // The node explains what is wrong with a text.
  const tokens = (/^\d+$/.test(burst) ? Number(burst) : burst) as number
  return { ...settings, rate, ...(burst !== '' && { burst: tokens }) }
}
