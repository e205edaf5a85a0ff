import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'

/** Runs Vitest on the compiled product. `errors` resolves at its end, and is empty if all has passed. */
export function startVitest(words: readonly string[], variables: Readonly<Record<string, string>>) {
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('VITEST'))
  const env = {
    ...Object.fromEntries(inherited),
    ...variables,
    DIST_IS_FRESH: 'true',
    NO_COLOR: '1',
  }
  // The simulator makes many objects that do not live long.
  const start = ['--max-semi-space-size=64', 'node_modules/vitest/vitest.mjs', 'run', '--no-cache']
  const child = spawn(process.execPath, [...start, ...words], {
    env,
    stdio: ['ignore', 'ignore', 'pipe'],
  })
  const errors = Promise.all([text(child.stderr), once(child, 'close')]).then(
    ([printed, [code, signal]]) =>
      code === 0
        ? []
        : [...printed.split('\n').filter(Boolean), `Vitest has ended with ${code ?? signal}`],
  )
  return { errors, kill: () => child.kill('SIGKILL') }
}
