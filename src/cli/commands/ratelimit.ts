import { renderError } from '../../base/documents/diagnostic.ts'
import { CommandError, type ExitCode } from '../../base/terminal/exit-code.ts'
import type { Terminal } from '../../base/terminal/terminal.ts'
import type { EnvironmentVariables } from '../child-node.ts'
import { translateVariables } from '../server/ratelimit-variables.ts'
import { findWithoutEffect } from '../server/ratelimit-warnings.ts'
import { serve } from './serve.ts'

/** `weir ratelimit`: runs a node with the variables of envoyproxy/ratelimit. */
export async function ratelimit(_options: object, terminal: Terminal): Promise<ExitCode> {
  const { variables } = terminal
  const ignored = findWithoutEffect(variables)
  const errors = ignored.filter(({ code }) => code === 'variable_unknown')
  if (errors.length > 0) throw new CommandError(errors.map(renderError), { exit: 'configuration' })
  return serve({}, { ...terminal, variables: translateOrFail(variables) }, ignored)
}

function translateOrFail(variables: EnvironmentVariables): EnvironmentVariables {
  try {
    return translateVariables(variables)
  } catch (cause) {
    throw new CommandError([(cause as Error).message], { cause, exit: 'configuration' })
  }
}
