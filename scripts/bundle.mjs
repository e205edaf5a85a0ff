// Bundles the command `weir` and the library with their packages into a few files: a process that
// finds and reads a thousand modules takes twice as long to start. The files need no installed
// package, so every way to install Weir gives the same code.

import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import { build } from 'rolldown'
import { minifySync } from 'rolldown/utils'
import { lazyLibraries, withoutUnusedParts } from './bundle-lazy.mjs'
import { builtins, NO_MODULE_CACHE, replacedModules, withoutLookups } from './bundle-portable.mjs'
import { compiledValidators } from './bundle-validators.mjs'
import { replaceFiles } from './replace-files.mjs'

const root = resolve(import.meta.dirname, '..')
// One folder for all: a program that starts nodes looks for `main` beside itself, the simulator for
// `worker`, and a node for `rules-worker`.
const folder = resolve(root, 'dist/bin')

const FONT = join(root, 'node_modules/@fontsource/inter')

/**
 * An `import` of these modules reads all that they export, and so it loads what they leave for later: the
 * WebSocket client, the root certificates, Web Crypto, the streams of the terminal.
 */
const EAGER_IMPORT =
  /^import (\{[^}]*\}|[\w$]+) from "(?:node:)?(http|tls|crypto|fs|util|process)";$/gm
const lazyExports = {
  name: 'lazy-exports',
  renderChunk: (code) =>
    code.replace(EAGER_IMPORT, (_, names, module) => {
      return `const ${names.replaceAll(' as ', ': ')} = globalThis.process.getBuiltinModule("node:${module}");`
    }),
}

/** V8 keeps the source text of a file, in two bytes for each character unless all of them are ASCII. */
const oneByte = {
  name: 'one-byte',
  generateBundle(_options, bundle) {
    const escaped = (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
    for (const file of Object.values(bundle)) {
      if (file.type === 'chunk') file.code = file.code.replace(/[\u0080-\uffff]/g, escaped)
    }
  },
}

/** The libraries that draw charts are large. The rest of the program stays readable, for stack traces. */
const smallCharts = {
  name: 'small-charts',
  // After `renderChunk`, Rolldown would indent the code again.
  generateBundle(_options, bundle) {
    for (const file of Object.values(bundle)) {
      if (!file.moduleIds?.some((id) => /node_modules.vega/.test(id))) continue
      file.code = minifySync(file.fileName, file.code, { module: true }).code
    }
  },
}

const forNode = {
  cwd: root,
  platform: 'node',
  tsconfig: false,
  // Native code stays an optional package. The wrappers of rate-limiter-flexible accept only classes of
  // the application's own copy.
  external: ['@resvg/resvg-js', 'rate-limiter-flexible'],
  transform: { define: NO_MODULE_CACHE },
  // Otherwise each module begins with a comment, which makes the npm package 23 kB larger.
  experimental: { attachDebugInfo: 'none' },
  write: false,
  logLevel: 'warn',
}

// The script of the live page, which the admin listener serves.
const page = await build({
  cwd: root,
  input: { page: 'ui/main.ts' },
  platform: 'browser',
  tsconfig: false,
  write: false,
  output: { minify: true },
  logLevel: 'warn',
})

const builtIn = replacedModules({
  'src/base/release.ts': `export const currentRelease = () => '${manifestIn(root).version}'`,
  'src/protocols/http/routes/insight/page-files.ts': `export const PAGE_FILES = ${JSON.stringify(pageFiles())}`,
})
const plugins = [
  lazyExports,
  builtins,
  withoutLookups,
  lazyLibraries,
  withoutUnusedParts,
  builtIn,
  compiledValidators(forNode),
]

/** Nodes keep their source text in memory, and editors read the comments of the types. */
const comments = { jsdoc: false }

const program = await build({
  ...forNode,
  input: { main: 'src/cli/main.ts', ...libraryEntries() },
  output: { comments },
  plugins: [...plugins, smallCharts, oneByte, { name: 'fonts', generateBundle: addFonts }],
})

// Jest has its own `require`, which cannot load ES modules. Node takes those by `module-sync`.
const commonJs = await build({
  ...forNode,
  input: libraryEntries((target) => 'require' in target),
  output: {
    format: 'cjs',
    entryFileNames: '[name].cjs',
    chunkFileNames: '[name]-[hash].cjs',
    comments,
  },
})

// Threads of the executable file cannot import other files.
const threads = [
  { worker: 'sim/command/workers/worker.ts' },
  { 'rules-worker': 'src/rules/loading/rules-worker.ts' },
]
/** The threads repeat much of the program. Functions and classes keep their names, for stack traces. */
const shortVariables = {
  compress: false,
  mangle: { keepNames: true },
  codegen: { removeWhitespace: false },
}
const workers = await Promise.all(
  threads.map((input) =>
    build({
      ...forNode,
      input,
      plugins,
      output: { codeSplitting: false, comments, minify: shortVariables },
    }),
  ),
)

const packages = packagesIn([program, commonJs, ...workers, page])

// What Node has compiled of the former files is of no use.
rmSync(resolve(root, 'dist/cache'), { recursive: true, force: true, maxRetries: 3 })
replaceFiles(
  folder,
  new Map([
    ...contentsOf(program),
    ...contentsOf(commonJs),
    ...workers.flatMap(contentsOf),
    ['THIRD-PARTY-LICENSES.txt', licenceTexts(packages)],
    ...componentFiles(packages),
  ]),
)

function contentsOf({ output }) {
  return output.map((file) => [file.fileName, file.type === 'chunk' ? file.code : file.source])
}

/** See `PageFiles`. */
function pageFiles() {
  const read = (path) => readFileSync(join(root, 'ui', path), 'utf8')
  const styles = ['theme', 'page', 'cluster', 'keys', 'demo'].map((it) => read(`styles/${it}.css`))
  const font = (weight) =>
    readFileSync(join(FONT, `files/inter-latin-${weight}-normal.woff2`), 'base64')
  return {
    'index.html': [read('index.html'), 'utf8'],
    'page.js': [page.output[0].code, 'utf8'],
    'style.css': [styles.join(''), 'utf8'],
    'icon.svg': [read('icon.svg'), 'utf8'],
    'inter-400.woff2': [font(400), 'base64'],
    'inter-700.woff2': [font(700), 'base64'],
  }
}

/** The sources of what programs can import, by the names of their files in the bundle. */
function libraryEntries(isWanted = () => true) {
  const { exports = {} } = manifestIn(root)
  const modules = Object.values(exports).filter((target) => typeof target === 'object')
  return Object.fromEntries(
    modules
      .filter(isWanted)
      .map(({ types, default: file }) => [
        basename(file, '.js'),
        types.replace('./dist/types/', '').replace(/\.d\.ts$/, '.ts'),
      ]),
  )
}

function manifestIn(folder) {
  return JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
}

/** Adds the fonts that reports contain. */
function addFonts() {
  for (const name of readdirSync(join(FONT, 'files'))) {
    if (!/^inter-(latin|greek)-(400|700)-normal\.woff2?$/.test(name)) continue
    const source = readFileSync(join(FONT, 'files', name))
    this.emitFile({ type: 'asset', fileName: `fonts/${name}`, source })
  }
}

/** The folder and the `package.json` of each package in these builds. */
function packagesIn(builds) {
  const modules = builds.flatMap(({ output }) => output).flatMap(({ moduleIds = [] }) => moduleIds)
  const places = modules.flatMap((id) => id.match(/^.*\/node_modules\/(@[^/]+\/)?[^/]+/)?.[0] ?? [])
  return [...new Set([FONT, ...places])].map((place) => ({ place, manifest: manifestIn(place) }))
}

/**
 * Tells scanners what the bundle contains. Each package gets a `package.json`, because that is what
 * Syft and Trivy look for with their default settings. `bom.json` lists them all as CycloneDX. If it
 * were named `*.cdx.json`, Trivy would report each package twice.
 */
function componentFiles(packages) {
  const byId = new Map(packages.map(({ manifest: one }) => [`${one.name}@${one.version}`, one]))
  const files = []
  const components = []
  for (const id of [...byId.keys()].sort()) {
    const { name, version, license } = byId.get(id)
    files.push([`components/${id}/package.json`, `${JSON.stringify({ name, version, license })}\n`])
    const purl = `pkg:npm/${id.replace(/^@/, '%40')}`
    const licenses = license === undefined ? [] : [{ expression: license }]
    components.push({ type: 'library', name, version, purl, licenses })
  }
  const component = { type: 'application', name: 'weir', version: manifestIn(root).version }
  const list = { bomFormat: 'CycloneDX', specVersion: '1.5', metadata: { component }, components }
  return [...files, ['components/bom.json', `${JSON.stringify(list)}\n`]]
}

/** Each licence text once, below the names of its packages. */
function licenceTexts(packages) {
  const namesByText = new Map()
  for (const { place, manifest } of packages) {
    const text = licenceText(place, manifest)
    const names = namesByText.get(text) ?? new Set()
    namesByText.set(text, names.add(`${manifest.name} ${manifest.version}`))
  }
  const parts = [...namesByText].map(
    ([text, names]) => `${[...names].sort().join('\n')}\n\n${text}\n`,
  )
  const heading = 'The files of this folder contain the packages below, under these licences.\n'
  return [heading, ...parts.sort()].join(`\n${'-'.repeat(80)}\n\n`)
}

function licenceText(place, { name, license, author }) {
  const files = readdirSync(place).filter((file) => /^(licen[cs]e|copying|notice)/i.test(file))
  if (files.length > 0) {
    return files.map((file) => readFileSync(join(place, file), 'utf8').trim()).join('\n\n')
  }
  // Some packages name a licence and leave out its text. Weir's own licence is Apache-2.0, too.
  if (/\bApache-2\.0\b/.test(license)) return readFileSync(join(root, 'LICENSE'), 'utf8').trim()
  if (license === 'MIT') return mitLicence(author?.name ?? author ?? `the authors of ${name}`)
  throw new Error(`${name} has no licence text, and its licence is ${license}`)
}

function mitLicence(holder) {
  return `Copyright (c) ${holder}

Permission is hereby granted, free of charge, to any person obtaining a copy of this software and
associated documentation files (the "Software"), to deal in the Software without restriction,
including without limitation the rights to use, copy, modify, merge, publish, distribute,
sublicense, and/or sell copies of the Software, and to permit persons to whom the Software is
furnished to do so, subject to the following conditions:

The above copyright notice and this permission notice shall be included in all copies or substantial
portions of the Software.

THE SOFTWARE IS PROVIDED "AS IS", WITHOUT WARRANTY OF ANY KIND, EXPRESS OR IMPLIED, INCLUDING BUT
NOT LIMITED TO THE WARRANTIES OF MERCHANTABILITY, FITNESS FOR A PARTICULAR PURPOSE AND
NONINFRINGEMENT. IN NO EVENT SHALL THE AUTHORS OR COPYRIGHT HOLDERS BE LIABLE FOR ANY CLAIM, DAMAGES
OR OTHER LIABILITY, WHETHER IN AN ACTION OF CONTRACT, TORT OR OTHERWISE, ARISING FROM, OUT OF OR IN
CONNECTION WITH THE SOFTWARE OR THE USE OR OTHER DEALINGS IN THE SOFTWARE.`
}
