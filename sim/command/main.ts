import { EXIT_CODES } from '../../src/base/terminal/exit-code.ts'
import { processTerminal } from '../../src/base/terminal/terminal.ts'
import { stderrDisplay } from './output/progress-display.ts'
import { simulate } from './program.ts'

const invocation = { caller: 'npm run sim --', screen: stderrDisplay() }
const terminal = processTerminal()
const exit = await simulate(process.argv.slice(2), terminal, invocation)
process.exitCode = EXIT_CODES[terminal.isIncomplete() && exit === 'ok' ? 'failure' : exit]
