import { WITHOUT_GO } from '../../clients/go-module.ts'
import { noPython } from '../../clients/python-package.ts'
import { go, python } from './clients.ts'
import { codes } from './codes.ts'
import { commandLine } from './command-line.ts'
import { http } from './http.ts'
import { library } from './library.ts'
import { logEvents } from './log-events.ts'
import { metrics } from './metrics.ts'
import { options } from './options.ts'
import { weir } from './product.ts'
import { schemaLines } from './schema-lines.ts'

/** The public surface, generated from the built product. */
export const LISTS: Readonly<Record<string, () => readonly string[] | Promise<readonly string[]>>> =
  {
    cli: commandLine,
    codes,
    go,
    http,
    library,
    'log-events': logEvents,
    metrics,
    options,
    python,
    rules: async () => [
      ...new Set(schemaLines(JSON.parse(await weir('rules', 'schema')), 'rules')),
    ],
  }

/** Why a list cannot be generated on this machine. */
export const MISSING_TOOLS: Readonly<Record<string, string | undefined>> = {
  go: WITHOUT_GO,
  python: noPython,
}
