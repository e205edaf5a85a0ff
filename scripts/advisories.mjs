// `npm run advisories`: asks npm for advisories of the libraries in the last build, or in the given
// `components.cdx.json` of a release. Fails if there is one, if a newer Node of the same line exists,
// or if npm does not answer.

import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { listComponents } from './release/components.mjs'
import { NODE, whyOutdated } from './release/node.mjs'

const [file] = process.argv.slice(2)
const { components } =
  file === undefined ? listComponents(NODE) : JSON.parse(readFileSync(file, 'utf8'))
const libraries = components.filter(({ purl }) => purl.startsWith('pkg:npm/'))
if (libraries.length === 0) throw new Error('the list has no libraries: run npm run build')

// `npm audit` reads a lockfile. Each library gets an alias, because some have several versions.
const dependencies = {}
const packages = { '': { dependencies } }
for (const [index, { purl, version }] of libraries.entries()) {
  const name = decodeURIComponent(/^pkg:npm\/(.+?)@/.exec(purl)[1])
  dependencies[`bundled-${index}`] = `npm:${name}@${version}`
  packages[`node_modules/bundled-${index}`] = { name, version }
}

const folder = mkdtempSync(join(tmpdir(), 'weir-advisories-'))
try {
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ dependencies }))
  writeFileSync(join(folder, 'package-lock.json'), JSON.stringify({ lockfileVersion: 3, packages }))
  console.log(`scanning ${libraries.length} libraries …`)
  const words = ['audit', '--package-lock-only', '--prefix', folder]
  process.exitCode = spawnSync('npm', words, { cwd: folder, stdio: 'inherit' }).status ?? 1
} finally {
  rmSync(folder, { recursive: true, force: true })
}

// The list of the npm package has no Node.
const node = components.find(({ purl }) => purl.startsWith('pkg:generic/node@'))
if (node !== undefined) {
  const outdated = whyOutdated(node.version)
  if (outdated === undefined) console.log(`Node ${node.version} is the newest of its line`)
  else {
    console.error(outdated)
    process.exitCode = 1
  }
}
