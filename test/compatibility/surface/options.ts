import { flagName, variableName } from '../../../src/base/options/option-text.ts'
import {
  describeDefault,
  OPTION_NAMES,
  OPTIONS,
} from '../../../src/compose/options/option-table.ts'
import { reference, weir } from './product.ts'

/** Lists the property, flag, variable and default of each option of a node. */
export async function options(): Promise<string[]> {
  const [, file] = /--config <file>[^(]*\((\w+)\)/.exec(await weir('serve', '--help')) ?? []
  const [colour] = /\bNO_COLOR\b/.exec(reference('cli.md')) ?? []
  return [
    ...OPTION_NAMES.map(
      (name) =>
        `${name} ${OPTIONS[name].isSecret ? '-' : flagName(name)} ${variableName(name)} = ${describeDefault(name)}`,
    ),
    `(config file) --config ${file}`,
    `(colour) - ${colour}`,
  ]
}
