import type { PrintableError } from '../../../base/documents/diagnostic.ts'
import { plainValue, variableName } from '../../../base/options/option-text.ts'
import { OptionError } from '../../../compose/options/option-parsers.ts'
import { OPTION_NAMES, OPTIONS } from '../../../compose/options/option-table.ts'
import { unknownVariables } from '../../server/configuration.ts'
import type { VariableOfResource } from './manifests.ts'

/** Checks each variable alone: conflicts between options depend on values that only the pod has. */
export function checkVariable({ resource, name, text }: VariableOfResource): PrintableError[] {
  const place = `${resource} ${name}:`
  const [unknown] = unknownVariables({ [name]: text })
  if (unknown !== undefined) return [{ place, code: 'unknown_property', message: unknown.message }]
  const option = OPTION_NAMES.find((one) => variableName(one) === name)
  const value = plainValue(text)
  try {
    if (option !== undefined && value !== '') OPTIONS[option].parse(value)
    return []
  } catch (error) {
    if (!(error instanceof OptionError)) throw error
    return [{ place, code: error.code, message: error.message }]
  }
}
