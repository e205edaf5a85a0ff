import { renderError } from '../../../base/documents/diagnostic.ts'
import { CommandError, type ExitCode } from '../../../base/terminal/exit-code.ts'
import type { Terminal } from '../../../base/terminal/terminal.ts'
import { configOptions, readEnvoySettings } from '../../../protocols/envoy/settings.ts'
import { loadConfig } from '../../../rules/envoy/load-config.ts'
import { findLosses, renderRules } from '../../../rules/envoy/render-rules.ts'
import { RulesError } from '../../../rules/loading/rules-error.ts'

/** `weir rules convert`: prints the configuration of envoyproxy/ratelimit as a rules file. */
export async function convertRules(
  { path }: { readonly path: string },
  terminal: Terminal,
): Promise<ExitCode> {
  const options = configOptions(readEnvoySettings(terminal.variables))
  try {
    const { shape, domains } = await loadConfig(path, options, {
      nowMs: Date.now(),
      onWarning: (warning) => terminal.printError(renderError(warning)),
    })
    if (shape.rules.length === 0) {
      throw new CommandError(`${path} has no limits: name a file or folder with a domain`, {
        exit: 'configuration',
      })
    }
    for (const loss of findLosses(shape, domains.levels)) terminal.printError(`warning: ${loss}`)
    terminal.printFile(renderRules(shape))
    return 'ok'
  } catch (error) {
    if (!(error instanceof RulesError)) throw error
    throw new CommandError(['the configuration is not valid', ...error.message.split('\n')], {
      cause: error,
      exit: 'configuration',
    })
  }
}
