import { createHash } from 'node:crypto'
import { RULES_MAX } from '../../../cluster/wire/resource-limits.ts'
import { errorAt, type UnlocatedError } from '../../base/documents/diagnostic.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import type { RunTimeLimits } from '../../rules/book/run-time-limits.ts'
import type { FileShape } from './limit-entry.ts'
import { type ChangeErrors, IN_FILE, mergeRules, type RuleChange } from './merged-rules.ts'
import { storedJson } from './stored-billing-days.ts'

export interface EffectiveRules {
  readonly book: RuleBook
  /** The changes that do not fit the rules file, for example because their rule is gone. */
  readonly refused: ChangeErrors
}

const NO_RULES: FileShape = { version: 1, rules: [] }
const VERSION_DIGITS = 16

/**
 * Applies changes to the rules of a file. A change that does not fit has no effect, and the others
 * still apply. Nodes with the same file and the same changes get the same rules.
 */
export function applyChanges(
  file: RuleBook,
  changes: readonly RuleChange[],
  runTimeLimits: RunTimeLimits,
): EffectiveRules {
  const refused = new Map<string, readonly UnlocatedError[]>()
  for (let left = changes; left.length > 0; left = left.filter(({ id }) => !refused.has(id))) {
    const result = tryChanges(file, left, runTimeLimits)
    if (result.type === 'extended') return { book: result.book, refused }
    const inFile = result.errors.get(IN_FILE)
    if (inFile !== undefined && result.errors.size === 1) {
      refused.set(findCause(file, left, runTimeLimits).id, inFile)
    }
    for (const [id, errors] of result.errors) if (id !== IN_FILE) refused.set(id, errors)
  }
  const book = file.with(file.definition, { runTimeLimits, version: file.version })
  return { book, refused }
}

/** The first change with which the rules are no longer valid. */
function findCause(
  file: RuleBook,
  changes: readonly RuleChange[],
  runTimeLimits: RunTimeLimits,
): RuleChange {
  let valid = 0
  let invalid = changes.length
  while (invalid - valid > 1) {
    const middle = (valid + invalid) >> 1
    const { type } = tryChanges(file, changes.slice(0, middle), runTimeLimits)
    if (type === 'extended') valid = middle
    else invalid = middle
  }
  return changes[invalid - 1] as RuleChange
}

/** The rules and tiers of a file as they are written. */
export function shapeOf({ shape }: RuleBook): FileShape {
  return (shape as FileShape | undefined) ?? NO_RULES
}

/**
 * Leaves out the file's overrides, to test changes quickly. They are known to be valid, and there
 * can be a million.
 */
export function withoutOverrides(file: RuleBook): RuleBook {
  return file.with({ ...file.definition, overrides: [] }, { version: file.version })
}

type Extension =
  | { readonly type: 'extended'; readonly book: RuleBook }
  | { readonly type: 'invalid'; readonly errors: ChangeErrors }

function tryChanges(
  file: RuleBook,
  changes: readonly RuleChange[],
  runTimeLimits: RunTimeLimits,
): Extension {
  const result = mergeRules(shapeOf(file), changes)
  if (result.type === 'invalid') return result
  // The rules file with the changes, without the overrides of the file.
  const { definition: merged, shape } = result
  const { overrides } = file.definition
  const changedKeys = new Set(merged.overrides.map(keyId))
  // Rules of an Envoy configuration have a property that their shape cannot express.
  const exactRules = new Set(
    file.definitions.flatMap((rule) => (rule.hasExactKeys ? rule.name : [])),
  )
  const definition = {
    ...file.definition,
    rules: merged.rules.map((rule) =>
      exactRules.has(rule.name) ? { ...rule, hasExactKeys: true as const } : rule,
    ),
    tiers: merged.tiers,
    overrides:
      changedKeys.size === 0
        ? overrides
        : [...merged.overrides, ...overrides.filter((one) => !changedKeys.has(keyId(one)))],
  }
  const book = file.with(definition, {
    runTimeLimits,
    shape,
    version: versionWith(file.version, changes),
  })
  const count = book.coreRules.length
  if (count <= RULES_MAX) return { type: 'extended', book }
  const message = `the rules would need ${count} key tables, and at most ${RULES_MAX} are possible: remove some rules or tiers`
  const errors = [errorAt('too_many_tables', [], 'value', message)]
  return { type: 'invalid', errors: new Map([[IN_FILE, errors]]) }
}

function keyId({ rule, key }: { readonly rule: string; readonly key: string }): string {
  return `${rule}\0${key}`
}

function versionWith(version: string, changes: readonly RuleChange[]): string {
  const hash = createHash('sha256').update(version)
  for (const { entry } of changes) hash.update(storedJson(entry))
  return hash.digest('hex').slice(0, VERSION_DIGITS)
}
