import type { Logger } from 'pino'
import { RulesError } from '../../rules/loading/rules-error.ts'
import type { Reloaded } from './rules-reloader.ts'

/** A file can have thousands of overrides. */
const DIFFERENCES_LOGGED_MAX = 100

/** Reloads rules and logs the result. `file`: where they come from. Returns why it failed. */
export async function logReload(
  reload: () => Promise<Reloaded>,
  file: string,
  log: Logger,
): Promise<unknown> {
  try {
    const { version, differences: all } = await reload()
    const isChanged = all.length > 0
    const rest = all.length - DIFFERENCES_LOGGED_MAX
    const differences =
      rest <= 0 ? all : [...all.slice(0, DIFFERENCES_LOGGED_MAX), `... and ${rest} more`]
    if (isChanged)
      log.info({ event: 'rules_changed', version, differences }, 'the rules have changed')
    else log.info({ event: 'rules_unchanged', version }, 'the rules have not changed')
    return undefined
  } catch (error) {
    if (!(error instanceof RulesError)) {
      // All nodes read the same rules, so none may end because of them.
      const message = 'the new rules cause an error: the previous rules still apply'
      log.error({ event: 'rules_refused', file, err: error }, message)
      return error
    }
    const detail = error.message.split('\n')
    log.error(
      { event: 'rules_refused', file, problems: detail },
      'the new rules are not valid: the previous rules still apply',
    )
    return error
  }
}
