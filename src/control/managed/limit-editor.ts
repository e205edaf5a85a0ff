import {
  describeValue,
  errorAt,
  startOf,
  type UnlocatedError,
} from '../../base/documents/diagnostic.ts'
import type { LimitSet } from '../../rules/definition.ts'
import { foldSelector } from '../../rules/matching/selector.ts'
import type { Acknowledgement, WriteOptions } from '../store/entry-store.ts'
import { entryToStore, type ValidatedEntry, validateEntries } from './entry-validation.ts'
import { findEntryWarnings } from './entry-warnings.ts'
import { uncovered } from './later-limits.ts'
import {
  describeTarget,
  isOfOneKey,
  type LimitEntry,
  parseEntry,
  propertiesOf,
  type Target,
  targetOf,
} from './limit-entry.ts'
import type { ManagedLimits } from './managed-limits.ts'
import { SharedTables } from './shared-tables.ts'
import { describeChange } from './views/change-description.ts'
import { type LimitView, limitViewOf, problemOf, versionOf } from './views/limit-view.ts'

/** Who makes a change, and how. */
export interface EditOptions extends WriteOptions {
  readonly author: string
  /** Default: the reason in the value. */
  readonly reason?: string | undefined
  /** Only says what would change. */
  readonly isDryRun?: boolean
  /** Returns whether the change may replace this version. Undefined: there is none. */
  readonly accepts?: (version: string | undefined) => boolean
  /** The import to which the change belongs. */
  readonly batch?: string | undefined
}

export interface Edited {
  readonly type: 'edited'
  /** The new limits. Undefined if they are removed. */
  readonly limit: LimitView | undefined
  readonly isNew: boolean
  /** What changes for clients, one line each. */
  readonly changes: readonly string[]
  /** Settings of the rule that have no effect with these limits. Absent if there are none. */
  readonly warnings?: readonly string[]
  readonly acknowledgement?: Acknowledgement
}

export interface RefusedEdit {
  readonly type: 'refused'
  readonly code: 'invalid_limits' | 'limit_not_found' | 'limit_changed' | 'nothing_to_undo'
  readonly detail: string
  readonly errors?: readonly UnlocatedError[]
}

type ValidEntry = Extract<ValidatedEntry, { readonly type: 'valid' }>

/** What to store. Without an entry, the limits are removed. */
interface NewLimits {
  readonly type: 'valid'
  readonly entry?: LimitEntry | undefined
  readonly keyLimits?: LimitSet
  /** Whether the entry leaves nothing of the present one. Default: see `entryToStore`. */
  readonly replacesAll?: boolean
}

const removal = (): NewLimits => ({ type: 'valid' })

const REASON_LENGTH_MAX = 1_024

/** Reads and changes the limits that are set at run time. */
export class LimitEditor {
  readonly #limits: ManagedLimits

  constructor(limits: ManagedLimits) {
    this.#limits = limits
  }

  get(id: string): LimitView | undefined {
    const write = this.#limits.store.get(id)
    const entry = this.#limits.presentEntry(write?.value)
    if (write === undefined || entry === undefined) return undefined
    const problem = problemOf(this.#limits, id, entry)
    return { ...limitViewOf(write, entry), ...(problem !== undefined && { problem }) }
  }

  /** Sets the limits in `input`. `id`: the entry that it must be about. */
  set(input: unknown, options: EditOptions, id?: string): Promise<Edited | RefusedEdit> {
    return this.#set(input, options, id, false)
  }

  async #set(
    input: unknown,
    options: EditOptions,
    id: string | undefined,
    replacesAll: boolean,
  ): Promise<Edited | RefusedEdit> {
    const { reason, value, errors } = readInput(input)
    const complete = id === undefined ? value : withTarget(value, this.targetOf(id))
    const valid = this.#validate(complete, errors)
    if (valid.type === 'refused') return valid
    if (id !== undefined && valid.id !== id) {
      const message = `these limits have the id ${valid.id}: ${describeTarget(targetOf(valid.entry))}`
      return invalidLimits([errorAt('malformed_value', [], 'value', message)])
    }
    const version = this.get(valid.id)?.version
    // Limits of a rule that was defined at run time include its other properties.
    const entry = () => {
      const isSame = this.get(valid.id)?.version === version
      const result = isSame ? valid : this.#validate(complete, errors)
      return result.type === 'valid' ? { ...result, replacesAll } : result
    }
    return this.#write(valid.id, entry, { ...options, reason: options.reason ?? reason ?? '' })
  }

  #validate(value: unknown, errors: readonly UnlocatedError[]): ValidEntry | RefusedEdit {
    const [result] = validateEntries([value], this.#limits) as [ValidatedEntry]
    if (result.type === 'valid' && errors.length === 0) return result
    return invalidLimits([...errors, ...(result.type === 'invalid' ? result.errors : [])])
  }

  /** Ends the limits that apply now. Those that they have covered apply again. */
  remove(id: string, options: EditOptions): Promise<Edited | RefusedEdit> | RefusedEdit {
    const limits = this.#limits
    const rest = (): NewLimits => {
      const present = limits.presentEntry(limits.store.get(id)?.value)
      const entry = present && isOfOneKey(present) ? uncovered(present, limits.nowMs()) : undefined
      return { type: 'valid', entry, replacesAll: true }
    }
    return this.get(id) === undefined ? notFound(id) : this.#write(id, rest, options)
  }

  /** Restores what the last change has replaced. Undoing twice restores the last change. */
  async undo(id: string, options: EditOptions): Promise<Edited | RefusedEdit> {
    const { store } = this.#limits
    const last = store.get(id)
    if (last === undefined) return notFound(id)
    let { replaces } = last
    let former = this.#limits.findWrite(id, replaces)
    // A command that was repeated has changed nothing the second time.
    while (former?.value === last.value) {
      replaces = former.replaces
      former = this.#limits.findWrite(id, replaces)
    }
    if (replaces !== undefined && former === undefined) {
      const detail = 'the change before is no longer in the history: set the limits again'
      return { type: 'refused', code: 'nothing_to_undo', detail }
    }
    const author = last.author === '' ? '' : ` by ${last.author}`
    const why = last.reason === '' ? '' : `: ${last.reason}`
    const reason = options.reason ?? `undoes the change${author}${why}`
    const version = versionOf(last.stamp)
    const about: EditOptions = {
      ...options,
      reason: startOf(reason, REASON_LENGTH_MAX),
      // Refuses the undo if another change has arrived meanwhile, because it would undo that one.
      accepts: (current) => {
        const isLast = current === (last.value === null ? undefined : version)
        return isLast && options.accepts?.(current) !== false
      },
    }
    const value = former?.value ?? null
    if (value !== null)
      return this.#set(parseEntry(value) ?? JSON.parse(value), about, undefined, true)
    return last.value === null ? notFound(id) : this.#write(id, removal, about)
  }

  /** `read` returns the new limits. It is called again if the limits change before they are stored. */
  #write(
    id: string,
    read: () => NewLimits | RefusedEdit,
    options: EditOptions,
  ): Promise<Edited | RefusedEdit> {
    return this.#limits.edits.run(id, async () => {
      for (;;) {
        const limits = read()
        if (limits.type === 'refused') return limits
        const { entry, keyLimits } = limits
        // Only the limits of a key wait here. Other entries are written at once, before the rules
        // against which they were validated can change.
        if (keyLimits !== undefined) {
          const { name } = targetOf(entry as LimitEntry)
          const error = await new SharedTables(this.#limits).findError(name, keyLimits, id)
          if (error !== undefined) return invalidLimits([error])
        }
        const result = await this.#writeOnce(id, limits, options)
        if (result !== undefined) return result
      }
    })
  }

  /** Returns undefined if an import or another node has changed the limits meanwhile. */
  async #writeOnce(
    id: string,
    { entry: given, replacesAll }: NewLimits,
    { author, reason = '', isDryRun = false, accepts, batch, ...options }: EditOptions,
  ): Promise<Edited | RefusedEdit | undefined> {
    const { store } = this.#limits
    const replaces = store.get(id)?.stamp ?? null
    const current = this.get(id)
    if (accepts?.(current?.version) === false) {
      const detail =
        current === undefined
          ? `there are no limits with the id ${id}`
          : `${current.author || 'somebody'} changed these limits at ${current.changed}: read them again`
      return { type: 'refused', code: 'limit_changed', detail }
    }
    const entry =
      given && !replacesAll ? entryToStore(given, store.get(id)?.value, this.#limits) : given
    const isNew = current === undefined
    const target = entry === undefined ? this.targetOf(id) : targetOf(entry)
    const changes = target === undefined ? [] : describeChange(this.#limits, id, target, entry)
    const warnings = given === undefined ? [] : findEntryWarnings(this.#limits, given)
    const effects = { isNew, changes, ...(warnings.length > 0 && { warnings }) }
    if (isDryRun) return { type: 'edited', limit: undefined, ...effects }
    const value = entry === undefined ? null : this.#limits.valueOf(id, entry)
    const changed = [{ id, value, replaces }]
    const acknowledgement = await store.write(changed, { author, reason, batch }, options)
    if (acknowledgement.writes.length === 0) return undefined
    await this.#limits.settled()
    return { type: 'edited', limit: this.get(id), ...effects, acknowledgement }
  }

  /** What an entry is about, also after it is removed. */
  targetOf(id: string): Target | undefined {
    const value = this.#limits.store.get(id)?.value ?? this.#limits.formerValue(id)
    const entry = parseEntry(value)
    return entry && targetOf(entry)
  }
}

/**
 * Properties that the API adds to limits. Input may have them, because clients send back what they
 * read.
 */
const VIEW_PROPERTIES = [
  'id',
  'author',
  'changed',
  'version',
  'problem',
  'changes',
  'warnings',
  'missing',
  'replicated',
  'import',
  'origin',
]

interface Input {
  /** The part of a rules file, not validated. */
  readonly value: unknown
  readonly reason?: string
  readonly errors: readonly UnlocatedError[]
}

/** Separates limits from what describes their change. */
export function readInput(input: unknown): Input {
  if (typeof input !== 'object' || input === null || Array.isArray(input)) {
    return { value: input, errors: [] }
  }
  const { reason, ...rest } = input as Readonly<Record<string, unknown>>
  const value = Object.fromEntries(
    Object.entries(rest).filter(([name]) => !VIEW_PROPERTIES.includes(name)),
  )
  // In a complete rule, `tier` is a template.
  const isTierName = !('name' in value) && ['string', 'number'].includes(typeof value.tier)
  if (isTierName) value.tier = foldSelector(`${value.tier}`)
  if (reason === undefined) return { value, errors: [] }
  if (typeof reason === 'string' && reason.length <= REASON_LENGTH_MAX) {
    return { value, reason, errors: [] }
  }
  const message = `reason must be text of at most ${REASON_LENGTH_MAX} characters, not ${describeValue(reason)}`
  return { value, errors: [errorAt('wrong_type', ['reason'], 'value', message)] }
}

const SUBJECTS = ['rule', 'key', 'key_hash', 'tier', 'name']

/** Adds the rule, key or tier to the value, so that a change by id does not have to repeat them. */
function withTarget(value: unknown, target: Target | undefined): unknown {
  if (typeof value !== 'object' || value === null || target === undefined) return value
  if (SUBJECTS.some((name) => Object.hasOwn(value, name))) return value
  return { ...propertiesOf(target), ...value }
}

export function invalidLimits(
  errors: readonly UnlocatedError[],
): RefusedEdit & { readonly code: 'invalid_limits' } {
  const detail = errors.map(({ message }) => message).join('; ')
  return { type: 'refused', code: 'invalid_limits', detail, errors }
}

export function notFound(id: string): RefusedEdit {
  const detail = `there are no limits with the id ${id} that were set at run time. Change limits of the rules file or of --rls-config in that file, or replace them with "weir limits set"`
  return { type: 'refused', code: 'limit_not_found', detail }
}
