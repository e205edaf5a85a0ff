import { mkdirSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { build } from 'rolldown'

const ROOT = resolve(import.meta.dirname, '../../..')
const FOLDER = join(ROOT, 'dist/floor')

/** Like Weir, it keeps its compiled code for the next start. */
const LOADER = `import module from 'node:module'
module.enableCompileCache?.(import.meta.dirname + '/cache')
setTimeout(() => module.flushCompileCache?.(), 20_000).unref()
await import('./floor.js')
`

/** Bundles the floor into one file. Returns the path of the program. */
export async function bundleFloor(): Promise<string> {
  const { output } = await build({
    input: join(ROOT, 'bench/floor/main.ts'),
    platform: 'node',
    tsconfig: false,
    external: ['msgpackr-extract'],
    output: { codeSplitting: false, comments: false },
    write: false,
    logLevel: 'silent',
  })
  // V8 keeps the source text, and needs two bytes for each character if one of them does.
  const escaped = (unit: string) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
  mkdirSync(FOLDER, { recursive: true })
  writeFileSync(join(FOLDER, 'floor.js'), output[0].code.replace(/[\u0100-\uffff]/g, escaped))
  const program = join(FOLDER, 'main.js')
  writeFileSync(program, LOADER)
  return program
}
