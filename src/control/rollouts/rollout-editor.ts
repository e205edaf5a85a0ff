import { randomBytes } from 'node:crypto'
import { errorAt, type UnlocatedError } from '../../base/documents/diagnostic.ts'
import { canHaveOtherLimits, SHARED_NAME_LENGTH_MAX } from '../../rules/book/counter-name.ts'
import { areTooLongForName, counterOfTier } from '../../rules/book/rule-counters.ts'
import { parseDuration } from '../../rules/values/duration.ts'
import { type ValidatedEntry, validateEntries } from '../managed/entry-validation.ts'
import { findEntryWarnings } from '../managed/entry-warnings.ts'
import { type EditOptions, invalidLimits, readInput } from '../managed/limit-editor.ts'
import {
  describeTarget,
  isKeyEntry,
  type LimitEntry,
  type RuleLimitsEntry,
  type TierEntry,
  targetOf,
} from '../managed/limit-entry.ts'
import type { ManagedLimits } from '../managed/managed-limits.ts'
import { describeChange } from '../managed/views/change-description.ts'
import type { Acknowledgement } from '../store/entry-store.ts'
import { rolloutId } from './rollout-entries.ts'
import { type RolloutView, rolloutViewOf } from './rollout-view.ts'
import type { Rollouts } from './rollouts.ts'
import { type Rollout, rolloutText } from './trial/rollout.ts'

/** The fraction of the keys that get new limits first. */
const SHARE = 0.1
const OBSERVE = '30m'
const OBSERVE_MS_MIN = 1_000
const OBSERVE_MS_MAX = 30 * 86_400_000
const SEED_BYTES = 8

type RolloutEditOptions = Pick<EditOptions, 'author' | 'reason' | 'isDryRun'>

export interface EditedRollout {
  readonly type: 'edited'
  /** Absent after a dry run. */
  readonly rollout?: RolloutView
  /** What the new limits change for clients, one line each. */
  readonly changes: readonly string[]
  /** See `Edited`. */
  readonly warnings?: readonly string[]
  /** Absent after a dry run. */
  readonly acknowledgement?: Acknowledgement
}

export interface RefusedRollout {
  readonly type: 'refused'
  readonly code: 'invalid_limits' | 'rollout_not_found' | 'rollout_running' | 'rollout_ended'
  readonly detail: string
  readonly errors?: readonly UnlocatedError[]
}

/** Starts and ends rollouts for operators. */
export class RolloutEditor {
  readonly #limits: ManagedLimits
  readonly #rollouts: Rollouts

  constructor(limits: ManagedLimits, rollouts: Rollouts) {
    this.#limits = limits
    this.#rollouts = rollouts
  }

  /** The last rollout of each rule and tier. */
  list(): RolloutView[] {
    return [...this.#rollouts.records.list()].map(([id, rollout]) => this.#view(id, rollout))
  }

  get(id: string): RolloutView | undefined {
    const rollout = this.#rollouts.records.get(id)
    return rollout && this.#view(id, rollout)
  }

  /** `input`: limits as for a change of a rule or tier, and `observe`, such as `30m`. */
  async start(
    input: unknown,
    { author, reason, isDryRun }: RolloutEditOptions,
  ): Promise<EditedRollout | RefusedRollout> {
    const read = readInput(input)
    const { observeMs, value, errors } = readObserve(read.value)
    const [result] = validateEntries([value], this.#limits) as [ValidatedEntry]
    const all = [...read.errors, ...errors, ...this.#findErrors(result, value)]
    if (result.type === 'invalid' || all.length > 0) return invalidLimits(all)
    const change = changeOf(result.entry)
    const target = targetOf(change)
    const id = rolloutId(target)
    const changes = describeChange(this.#limits, result.id, target, result.entry)
    const warnings = findEntryWarnings(this.#limits, change)
    const effects = { changes, ...(warnings.length > 0 && { warnings }) }
    // A removal after the start ends the rollout, and another node's clock may be ahead.
    const changedMs = this.#limits.store.get(result.id)?.stamp.timestamp.wallMs ?? 0
    const replaces = this.#rollouts.versionOfLimits(target)
    const rollout: Rollout = {
      change,
      seed: randomBytes(SEED_BYTES).toString('hex'),
      share: SHARE,
      startMs: Math.max(this.#limits.nowMs(), changedMs),
      observeMs,
      author,
      reason: reason ?? read.reason ?? '',
      ...(replaces !== undefined && { replaces }),
      state: 'running',
    }
    return this.#limits.edits.run(id, async () => {
      if (this.#rollouts.records.get(id)?.state === 'running') {
        const detail = `a rollout for ${describeTarget(target)} is running: promote or abort it first`
        return { type: 'refused', code: 'rollout_running', detail }
      }
      return isDryRun
        ? { type: 'edited', ...effects }
        : { ...(await this.#write(id, rollout)), ...effects }
    })
  }

  async #write(id: string, rollout: Rollout): Promise<Omit<EditedRollout, 'changes'>> {
    const { author, reason } = rollout
    const changes = [{ id, value: rolloutText(rollout) }]
    const acknowledgement = await this.#limits.store.write(changes, { author, reason })
    await this.#limits.settled()
    return { type: 'edited', rollout: this.#view(id, rollout), acknowledgement }
  }

  promote(id: string, options: RolloutEditOptions): Promise<EditedRollout | RefusedRollout> {
    return this.#end(id, 'promoted', options)
  }

  abort(id: string, options: RolloutEditOptions): Promise<EditedRollout | RefusedRollout> {
    return this.#end(id, 'aborted', options)
  }

  async #end(
    id: string,
    state: 'promoted' | 'aborted',
    { author, reason }: RolloutEditOptions,
  ): Promise<EditedRollout | RefusedRollout> {
    const rollout = this.#rollouts.records.get(id)
    if (rollout === undefined) return rolloutNotFound(id)
    const by = author === '' ? 'by an operator' : `by ${author}`
    const end = { state, why: reason === undefined ? by : `${by}: ${reason}` }
    const about = { author, reason: reason ?? rollout.reason }
    const acknowledgement = await this.#rollouts.end(id, end, about)
    const ended = this.#rollouts.records.get(id) ?? rollout
    if (acknowledgement === undefined || ended.state !== state) {
      const why = ended.why === undefined ? '' : ` (${ended.why})`
      const detail = `this rollout has ended already: it was ${ended.state}${why}`
      return { type: 'refused', code: 'rollout_ended', detail }
    }
    return { type: 'edited', rollout: this.#view(id, ended), changes: [], acknowledgement }
  }

  #view(id: string, rollout: Rollout): RolloutView {
    return rolloutViewOf(id, rollout, this.#rollouts.countsOf(id, rollout))
  }

  /** The errors of limits, and those that only prevent a rollout. */
  #findErrors(result: ValidatedEntry, value: unknown): readonly UnlocatedError[] {
    if (result.type === 'invalid') return result.errors
    const { entry } = result
    if (isKeyEntry(entry) || Object.hasOwn(Object(value), 'name')) {
      const message =
        'only the limits of a rule or tier can be rolled out, with "rule" or "tier" and "limits": other changes apply at once'
      return [errorAt('malformed_value', [], 'value', message)]
    }
    const limits = this.#limits.compile(changeOf(entry).limits)
    const rules = this.#rollouts.records.rulesOf(targetOf(entry))
    const counters = rules.flatMap((rule) => {
      return 'tier' in entry && !('name' in entry)
        ? counterOfTier(rule, entry.tier)
        : this.#limits.book.countersOfTiers(rule.name)
    })
    const long = counters.find((counter) => !canHaveOtherLimits(counter))
    if (long !== undefined) {
      const message = `a rollout needs a name of at most ${SHARED_NAME_LENGTH_MAX} characters for the rule and its tier, and ${long} is longer: change the limits for all keys at once`
      return [errorAt('rule_name_too_long', [], 'value', message)]
    }
    if (limits === undefined || !counters.some((counter) => areTooLongForName(counter, limits)))
      return []
    const message = 'these are too many limits for a rollout: change them for all keys at once'
    return [errorAt('malformed_value', ['limits'], 'value', message)]
  }
}

/** Without the other properties of a rule that was defined at run time, which can change meanwhile. */
function changeOf(entry: LimitEntry): RuleLimitsEntry | TierEntry {
  return ('name' in entry ? { rule: entry.name, limits: entry.limits } : entry) as
    | RuleLimitsEntry
    | TierEntry
}

export function rolloutNotFound(id: string): RefusedRollout {
  const detail = `there is no rollout with the id ${id}: "GET /api/v1/rollouts" lists all`
  return { type: 'refused', code: 'rollout_not_found', detail }
}

interface ObservedInput {
  readonly observeMs: number
  /** The input without `observe`. */
  readonly value: unknown
  readonly errors: readonly UnlocatedError[]
}

function readObserve(input: unknown): ObservedInput {
  const { observe = OBSERVE, ...value } = Object(input) as Readonly<Record<string, unknown>>
  const observeMs = typeof observe === 'string' ? parseDuration(observe.trim()) : undefined
  const isValid =
    observeMs !== undefined && observeMs >= OBSERVE_MS_MIN && observeMs <= OBSERVE_MS_MAX
  const errors = isValid
    ? []
    : [
        errorAt(
          'malformed_value',
          ['observe'],
          'value',
          `observe must be a time from 1s to 30d, such as "30m", not ${JSON.stringify(observe)}`,
        ),
      ]
  const isObject = typeof input === 'object' && input !== null && !Array.isArray(input)
  return { observeMs: observeMs ?? 0, value: isObject ? value : input, errors }
}
