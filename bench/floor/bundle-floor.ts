import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { build } from 'rolldown'

const FOLDER = resolve(import.meta.dirname, '../../floor')

/** Like Weir, it keeps its compiled code for the next start. */
const LOADER = `import module from 'node:module'
module.enableCompileCache?.(import.meta.dirname + '/cache')
await import('./floor.js')
`

/** Bundles the floor as Weir is bundled. Returns the path of the program. */
export async function bundleFloor(): Promise<string> {
  rmSync(FOLDER, { recursive: true, force: true })
  mkdirSync(FOLDER)
  await build({
    input: join(import.meta.dirname, 'main.js'),
    platform: 'node',
    external: ['msgpackr-extract'],
    output: { file: join(FOLDER, 'floor.js'), codeSplitting: false, comments: false },
    logLevel: 'silent',
  })
  const program = join(FOLDER, 'main.js')
  writeFileSync(program, LOADER)
  return program
}
