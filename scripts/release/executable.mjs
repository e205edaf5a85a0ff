// Builds the program as one executable file: Node with the bundle in it. Writes the list of its
// components beside it, as `components.cdx.json`.
//
//   node executable.mjs FILE     for this machine, with the Node that runs this script

import { execFileSync } from 'node:child_process'
import { chmodSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { listComponents } from './components.mjs'
import { root, run } from './tools.mjs'

if (process.argv[1] === import.meta.filename) {
  buildExecutable({ node: process.execPath, output: resolve(process.argv[2]) })
}

/** `node` becomes the executable file. `builder` is the same release of Node for this machine. */
export function buildExecutable({ node, builder = node, output }) {
  const config = `${output}.json`
  writeFileSync(
    config,
    JSON.stringify({
      executable: node,
      main: join(root, 'dist/bin/main.js'),
      mainFormat: 'module',
      output,
      useVfs: true,
      disableExperimentalSEAWarning: true,
      assets: { 'package.json': join(root, 'package.json'), ...modules() },
    }),
  )
  execFileSync(builder, ['--build-sea', config], { stdio: ['ignore', 'ignore', 'inherit'] })
  rmSync(config)
  chmodSync(output, 0o755)
  const list = listComponents(run(builder, ['--print', 'process.versions.node']).trim())
  writeFileSync(
    join(dirname(output), 'components.cdx.json'),
    `${JSON.stringify(list, undefined, 2)}\n`,
  )
}

/** The files of the program by their paths in the executable file. */
function modules() {
  const folder = join(root, 'dist/bin')
  const files = readdirSync(folder, { recursive: true, withFileTypes: true })
  const paths = files
    .filter((file) => file.isFile())
    .map((file) => join(file.parentPath, file.name))
  const names = paths.map((path) => [path.slice(folder.length + 1), path]).sort()
  // Scanners do not look into the file.
  return Object.fromEntries(names.filter(([name]) => !/^(main\.js$|components\/)/.test(name)))
}
