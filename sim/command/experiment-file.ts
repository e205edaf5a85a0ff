import {
  type Problem,
  renderErrors,
  toPrintableError,
  type UnlocatedError,
} from '../../src/base/documents/diagnostic.ts'
import { locateError } from '../../src/base/documents/yaml-document.ts'
import { readYamlFileSync } from '../../src/base/documents/yaml-file.ts'
import { CommandError } from '../../src/base/terminal/exit-code.ts'
import type { Experiment } from '../engine/experiment.ts'
import type { Fault } from '../engine/faults/fault.ts'
import { findExperimentErrors } from './experiment-errors.ts'

/** Fault types by the names that they have in files of release 0.1.0. */
const RENAMED_FAULT_TYPES: ReadonlyMap<unknown, Fault['type']> = new Map([
  ['ambush', 'targeted-crash'],
  ['lie', 'byzantine'],
])

/**
 * Reads an experiment from a YAML or JSON file. The file holds the experiment alone, or the
 * experiment and the violation that it once caused. Files of earlier releases are accepted.
 * @throws CommandError with every error and its place.
 */
export function readExperiment(file: string): Experiment {
  const document = readYamlFileSync(file)
  if (document.errors.length > 0) throw invalidFileError(file, document.errors)
  const { value } = document
  const isSaved = isObject(value) && 'experiment' in value
  const experiment = inCurrentForm(isSaved ? value.experiment : value)
  const errors = findExperimentErrors(experiment)
  if (errors.length === 0) return experiment as Experiment
  const inFile = (error: UnlocatedError): UnlocatedError =>
    isSaved ? { ...error, path: ['experiment', ...error.path] } : error
  throw invalidFileError(
    file,
    errors.map((error) => locateError(document, inFile(error))),
  )
}

/** Renames faults, and drops the settings that only former releases have. */
function inCurrentForm(saved: unknown): unknown {
  if (!isObject(saved) || !Array.isArray(saved.faults)) return saved
  const { mixesVersions: _, ...experiment } = saved
  const faults = saved.faults.map((fault: unknown) =>
    isObject(fault) ? { ...fault, type: RENAMED_FAULT_TYPES.get(fault.type) ?? fault.type } : fault,
  )
  const { rules, ruleChanges } = saved
  return {
    ...experiment,
    faults,
    ...(Array.isArray(rules) && { rules: rules.map(currentRule) }),
    ...(Array.isArray(ruleChanges) && {
      ruleChanges: ruleChanges.map((change: unknown) =>
        isObject(change) ? { ...change, rule: currentRule(change.rule) } : change,
      ),
    }),
  }
}

function currentRule(saved: unknown): unknown {
  if (!isObject(saved)) return saved
  const { local: _local, partitionWeights: _weights, ...rule } = saved
  return rule
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function invalidFileError(file: string, problems: readonly Problem[]): CommandError {
  const errors = renderErrors(problems.map((problem) => toPrintableError(file, problem)))
  const lines = ['the experiment cannot be used', ...errors.split('\n')]
  return new CommandError(lines, { exit: 'configuration' })
}
