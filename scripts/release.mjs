// `npm run release`: builds everything that users can install into the folder `release`, or into a new
// folder that is given. Two runs give the same files. Needs Debian, whose libraries are in the container
// image, Go, which builds the packages for Debian and RPM, binutils, libdeflate and pip.
// Fails unless its Node is the newest of that line, or `--accept-old-node` is given.

import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  appendFileSync,
  copyFileSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { parseArgs } from 'node:util'
import { buildExecutable } from './release/executable.mjs'
import { writeImage } from './release/image.mjs'
import { NODE, whyOutdated } from './release/node.mjs'
import { pack, root, run } from './release/tools.mjs'
import { buildWheel } from './release/wheel.mjs'

const PACKAGER = 'github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0'
const MACHINES = [
  { name: 'x64', arch: 'amd64', strip: 'x86_64-linux-gnu-strip' },
  { name: 'arm64', arch: 'arm64', strip: 'aarch64-linux-gnu-strip' },
]

const { values: flags, positionals } = parseArgs({
  options: { 'accept-old-node': { type: 'boolean' } },
  allowPositionals: true,
})

const outdated = whyOutdated(NODE)
if (outdated !== undefined) {
  console.error(outdated)
  if (!flags['accept-old-node']) {
    console.error('NODE in scripts/release/node.mjs must be the newest version in the registry.')
    console.error(`To release with Node ${NODE} anyway, run: npm run release -- --accept-old-node`)
    process.exit(1)
  }
}

const needed = ['go', 'libdeflate-gzip', ...MACHINES.map(({ strip }) => strip)]
const missing = needed.filter((program) => spawnSync(program, ['--help']).error !== undefined)
if (spawnSync('python3', ['-m', 'pip', '--version']).status !== 0) missing.push('pip')
if (missing.length > 0) {
  const packages = 'libdeflate-tools binutils-x86-64-linux-gnu binutils-aarch64-linux-gnu'
  const advice = `Install Go 1.27 and Python 3.15, and run: apt-get install ${packages}`
  console.error(`Not found: ${missing.join(', ')}. ${advice}`)
  process.exit(1)
}

const [target = join(root, 'release')] = positionals
const work = mkdtempSync(join(tmpdir(), 'weir-release-'))
const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
// Archives contain this time instead of the present one.
process.env.SOURCE_DATE_EPOCH = run('git', ['log', '-1', '--format=%ct']).trim()

// Only its own folder may have files of an earlier run.
if (positionals.length === 0) rmSync(target, { recursive: true, force: true })
mkdirSync(target)
try {
  console.log('building the program and the npm package …')
  // A build keeps the files of the former one.
  rmSync(join(root, 'dist/bin'), { recursive: true, force: true })
  run('npm', ['run', 'build'])
  run('npm', ['pack', '--loglevel=error', '--ignore-scripts', '--pack-destination', target])
  console.log('building the wheel for Python …')
  buildWheel(target)
  const nodes = new Map(MACHINES.map(({ name }) => [name, nodeFor(name)]))
  addLicenceOfNode()
  const programs = new Map(MACHINES.map((machine) => [machine.arch, buildFor(machine, nodes)]))
  const archive = join(target, `weir-${version}-image.tar`)
  console.log('building the container image and the Helm chart …')
  writeImage({ programs, version, archive, work: join(work, 'image') })
  run(process.execPath, ['scripts/chart.mjs', target])
  const list = 'components.cdx.json'
  copyFileSync(join(dirname(programs.get('amd64')), list), join(target, list))
  writeFileSync(join(target, 'NOTES.md'), notes())
  writeFileSync(join(target, 'SHA256SUMS'), checksums())
  console.log(run('ls', ['-l', target]))
} finally {
  rmSync(work, { recursive: true, force: true })
}

/** Returns the path of Node for a machine, as its maintainers publish it. */
function nodeFor(machine) {
  const folder = join(work, machine)
  mkdirSync(folder, { recursive: true })
  run('npm', [
    'pack',
    '--loglevel=error',
    `node-linux-${machine}@${NODE}`,
    '--pack-destination',
    folder,
  ])
  run('tar', ['-xzf', join(folder, readdirSync(folder)[0]), '-C', folder])
  return join(folder, 'package/bin/node')
}

/** The npm package has no Node in it, but everything else. */
function addLicenceOfNode() {
  const licence = readFileSync(join(work, 'x64/package/LICENSE'), 'utf8')
  const file = join(root, 'dist/bin/THIRD-PARTY-LICENSES.txt')
  appendFileSync(file, `\n${'-'.repeat(80)}\n\nnode ${NODE}\n\n${licence}`)
}

/** Builds the program as one executable file, and the packages that install it. Returns its path. */
function buildFor({ name, arch, strip }, nodes) {
  console.log(`building the files for Linux on ${name} …`)
  const executable = join(work, `node-${name}`)
  copyFileSync(nodes.get(name), executable)
  run(strip, [executable])
  const folder = join(work, `weir-${version}-linux-${name}`)
  mkdirSync(folder)
  const program = join(folder, 'weir')
  buildExecutable({ node: executable, builder: nodes.get('x64'), output: program })
  for (const file of ['LICENSE', 'dist/bin/THIRD-PARTY-LICENSES.txt']) {
    cpSync(join(root, file), join(folder, file.split('/').at(-1)))
  }
  const archive = join(target, `weir-${version}-linux-${name}.tar.gz`)
  // In the time of `gzip -9`, it writes a file that is 4% smaller.
  pack(work, archive, ['-I', 'libdeflate-gzip -10'], basename(folder))
  const env = { ARCH: arch, VERSION: version, FOLDER: folder }
  for (const packager of ['deb', 'rpm']) {
    const options = ['--config', 'deploy/packages/nfpm.yaml', '--packager', packager]
    run('go', ['run', PACKAGER, 'package', ...options, '--target', target], { env })
  }
  return program
}

/** What the changelog says of this version. */
function notes() {
  const [, ...sections] = readFileSync(join(root, 'CHANGELOG.md'), 'utf8').split(/^## /m)
  const section = sections.find((text) => text.startsWith(version)) ?? sections[0]
  return section.slice(section.indexOf('\n')).trim().concat('\n')
}

function checksums() {
  const files = readdirSync(target).sort()
  const hash = (file) =>
    createHash('sha256')
      .update(readFileSync(join(target, file)))
      .digest('hex')
  return files.map((file) => `${hash(file)}  ${file}\n`).join('')
}
