import { Ajv } from 'ajv'
import { type Path, quote, type UnlocatedError } from '../../src/base/documents/diagnostic.ts'
import type { DiagnosticCode } from '../../src/base/documents/diagnostic-code.ts'
import { removeDuplicates, toSchemaErrors } from '../../src/base/documents/schema-errors.ts'
import { suggestion } from '../../src/base/documents/suggestion.ts'
import { type Experiment, nodesNamedIn, nodesOf } from '../engine/experiment.ts'
import { ExperimentSchema } from './experiment-schema.ts'

const ajv = new Ajv({ allErrors: true, verbose: true, allowUnionTypes: true, discriminator: true })
const validate = ajv.compile(ExperimentSchema)

/** Finds everything that would be ignored, or would make the run hang or fail. */
export function findExperimentErrors(value: unknown): UnlocatedError[] {
  if (!validate(value)) {
    const errors = validate.errors ?? []
    return removeDuplicates(errors.flatMap((error) => toSchemaErrors(error, 'the experiment')))
  }
  const experiment = value as Experiment
  return [...findUnknownNames(experiment), ...findReversedRanges(experiment, [])]
}

/** Finds names of nodes and rules that the experiment does not have. */
function findUnknownNames(experiment: Experiment): UnlocatedError[] {
  const nodes: readonly string[] = nodesOf(experiment)
  const rules = experiment.rules.map(({ name }) => name)
  const unknown = (path: Path, what: string, known: readonly string[], names: readonly string[]) =>
    names
      .filter((name) => !known.includes(name))
      .map((name) => {
        const message = `unknown ${what} ${quote(name)} ${suggestion(name, known)}`
        return toError(path, 'unknown_word', message)
      })
  /** Finds an unknown rule, or one whose keys cannot have limits of their own. */
  const limitedRule = (path: Path, rule: string) => {
    const isClosed = experiment.rules.some(({ name, acceptsLimits, individualLimits = [] }) => {
      return name === rule && acceptsLimits !== true && individualLimits.length === 0
    })
    const message = `keys of ${quote(rule)} cannot have limits of their own: add acceptsLimits: true to the rule`
    return isClosed
      ? [toError(path, 'missing_property', message)]
      : unknown(path, 'rule', rules, [rule])
  }
  return [
    ...experiment.faults.flatMap((fault, index) => {
      const path = ['faults', `${index}`]
      const rule = 'rule' in fault ? [fault.rule] : []
      return [
        ...unknown(path, 'node', nodes, nodesNamedIn(fault)),
        ...unknown([...path, 'rule'], 'rule', rules, rule),
      ]
    }),
    ...(experiment.limitChanges ?? []).flatMap(({ rule }, index) => {
      return limitedRule(['limitChanges', `${index}`, 'rule'], rule)
    }),
    ...(experiment.rollouts ?? []).flatMap(({ rule, node }, index) => {
      const path = ['rollouts', `${index}`]
      return [
        ...limitedRule([...path, 'rule'], rule),
        ...unknown([...path, 'node'], 'node', nodes, [node]),
      ]
    }),
    ...(experiment.entryChanges ?? []).flatMap(({ node }, index) => {
      return unknown(['entryChanges', `${index}`, 'node'], 'node', nodes, [node])
    }),
    ...(['ruleChanges', 'percentChanges', 'resets'] as const).flatMap((list) => {
      return (experiment[list] ?? []).flatMap(({ rule, node }, index) => {
        const path = [list, `${index}`]
        return [
          ...unknown([...path, 'rule'], 'rule', rules, [
            typeof rule === 'string' ? rule : rule.name,
          ]),
          ...unknown([...path, 'node'], 'node', nodes, node === undefined ? [] : [node]),
        ]
      })
    }),
    ...(experiment.services ?? []).flatMap(({ rule, orders = [] }, index) => {
      const path = ['services', `${index}`]
      const named = orders.map(({ node }) => node)
      return [
        ...unknown([...path, 'rule'], 'rule', rules, [rule]),
        ...unknown([...path, 'orders'], 'node', nodes, named),
      ]
    }),
    ...experiment.workload.flatMap(({ rule, origins }, index) => {
      const path = ['workload', `${index}`]
      const named = typeof origins === 'string' ? [] : origins
      return [
        ...unknown([...path, 'rule'], 'rule', rules, [rule]),
        ...unknown([...path, 'origins'], 'node', nodes, named),
      ]
    }),
  ]
}

/** Fields that begin and end a range. */
const RANGES = [
  ['min', 'max'],
  ['minMs', 'maxMs'],
  ['fromMs', 'untilMs'],
] as const

function findReversedRanges(value: unknown, path: Path): UnlocatedError[] {
  if (typeof value !== 'object' || value === null) return []
  const fields = value as Readonly<Record<string, unknown>>
  return [
    ...RANGES.filter(([from, to]) => Number(fields[from]) > Number(fields[to])).map(([from, to]) =>
      toError([...path, to], 'out_of_range', `${to} must not be less than ${from}: exchange them`),
    ),
    ...Object.entries(fields).flatMap(([name, field]) =>
      findReversedRanges(field, [...path, name]),
    ),
  ]
}

function toError(path: Path, code: DiagnosticCode, message: string): UnlocatedError {
  return { path, at: 'value', code, message }
}
