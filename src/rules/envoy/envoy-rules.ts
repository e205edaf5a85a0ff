import { RULES_MAX } from '../../../cluster/wire/resource-limits.ts'
import type { Mistake } from '../../base/documents/diagnostic.ts'
import { RuleBook } from '../book/rule-book.ts'
import type { RulesDefinition } from '../definition.ts'
import { RulesError } from '../loading/rules-error.ts'
import type { WarningListener } from '../loading/warning-listener.ts'
import type { RuleShape, RulesShape } from '../validation/schema.ts'
import { validateRules } from '../validation/validate.ts'
import { buildDomainRules } from './build-domain-rules.ts'
import type { ConfigOrigin } from './config-source.ts'
import { compileConfig, type LoadedConfig, loadConfig } from './load-config.ts'
import { REQUEST_LIMITS_RULE } from './windows.ts'

export const NO_RULES = new RuleBook({ rules: [], tiers: [], overrides: [] })

/**
 * Adds the limits of a configuration of envoyproxy/ratelimit to the rules of a node.
 *
 * @throws RulesError
 */
export async function addEnvoyRules(
  own: RuleBook,
  { path, received, ...options }: ConfigOrigin,
  listener?: WarningListener,
): Promise<RuleBook> {
  const config = received
    ? compileConfig(path, received, options, listener)
    : await loadConfig(path, options, listener)
  return addConfig(own, config, path)
}

/** `path`: where the configuration comes from, for errors. */
export function addConfig(own: RuleBook, config: LoadedConfig, path: string): RuleBook {
  const { domains } = config
  const { definition: added, shape } = defineRules(config, own, path)
  const { rules, overrides } = added
  const definition = {
    ...own.definition,
    rules: [
      ...own.definition.rules,
      ...rules.map((rule) => ({ ...rule, hasExactKeys: true as const })),
    ],
    overrides: [...own.definition.overrides, ...overrides],
    descriptorLimits: domains,
  }
  const names = new Set(own.definitions.map(({ name }) => name))
  const repeated = rules.find(({ name }) => names.has(name))
  if (repeated !== undefined) {
    const message = `the limits need the rule "${repeated.name}", which the rules file also has: rename that one`
    throw errorIn(path, { code: 'rule_repeated', message })
  }
  const ownShape = (own.shape ?? NO_SHAPE) as RulesShape
  const allRules = [...ownShape.rules, ...shape.rules.map(withAlgorithm)]
  const book = new RuleBook(definition, { shape: { ...ownShape, rules: allRules } })
  if (book.coreRules.length <= RULES_MAX) return book
  throw errorIn(path, tooManyRules(book.coreRules.length))
}

function defineRules(
  { shape, domains }: LoadedConfig,
  own: RuleBook,
  path: string,
): { readonly definition: RulesDefinition; readonly shape: RulesShape } {
  if (domains.levels.size === 0) return { definition: NO_RULES.definition, shape: NO_SHAPE }
  const isTooLong = own.coreRules.length + shape.rules.length + 1 > RULES_MAX
  const used = isTooLong ? buildDomainRules(domains.levels) : shape
  const rules = [...used.rules, REQUEST_LIMITS]
  if (rules.length > RULES_MAX) throw errorIn(path, tooManyRules(rules.length))
  // Envoy's files cannot name a policy for splits, so that of the rules file applies.
  const policy = (own.shape as RulesShape | undefined)?.defaults?.on_partition
  const defaults = { ...used.defaults, ...(policy && { on_partition: policy }) }
  const complete = { ...used, defaults, rules }
  const { definition, errors } = validateRules(complete, 'file')
  if (definition !== undefined) return { definition, shape: complete }
  throw errorIn(path, ...errors)
}

const NO_SHAPE: RulesShape = { version: 1, rules: [] }

/** The rules file may have another default. */
function withAlgorithm(rule: RuleShape): RuleShape {
  const { limits } = rule
  if (!Array.isArray(limits)) return rule
  return { ...rule, limits: limits.map((limit) => ({ algorithm: 'fixed-window', ...limit })) }
}

const REQUEST_LIMITS = {
  name: REQUEST_LIMITS_RULE,
  limits: 'unlimited',
  limits_from_request: true,
} as const

function tooManyRules(count: number): Mistake {
  const message = `the limits need ${count} rules, one for each domain and unit, and at most ${RULES_MAX} are possible: use fewer domains or units`
  return { code: 'too_many_tables', message }
}

function errorIn(path: string, ...mistakes: readonly Mistake[]): RulesError {
  const problems = mistakes.map((mistake) => ({ ...mistake, path: [], line: 0, column: 0 }))
  return new RulesError(path, problems)
}
