// Writes the container image for all processors into one file: an OCI layout, which Docker, podman and
// skopeo load. deploy/Dockerfile describes the container. podman could build from it, but leaves out
// the health check in this format. Docker reads it from there.

import { createHash } from 'node:crypto'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { pack, root, run } from './tools.mjs'

const TYPE = 'application/vnd.oci.image'

/** `programs`: the executable file by Debian's name of the processor. `work`: a new folder. */
export function writeImage({ programs, version, archive, work }) {
  const layout = join(work, 'layout')
  mkdirSync(join(layout, 'blobs/sha256'), { recursive: true })
  const images = [...programs].map(([architecture, program]) => {
    const folder = join(work, architecture)
    fillRoot(folder, program, architecture)
    return addImage(layout, folder, architecture)
  })
  const manifests = images.map(({ architecture, config, layers }) => {
    const manifest = addJson(layout, 'manifest.v1', { schemaVersion: 2, config, layers })
    return { ...manifest, platform: { architecture, os: 'linux' } }
  })
  const index = addJson(layout, 'index.v1', { schemaVersion: 2, manifests })
  const annotations = {
    'io.containerd.image.name': `docker.io/library/weir:${version}`,
    'org.opencontainers.image.ref.name': version,
  }
  const files = {
    'oci-layout': { imageLayoutVersion: '1.0.0' },
    'index.json': { schemaVersion: 2, manifests: [{ ...index, annotations }] },
    // For Docker without containerd's image store. It has one processor for each name.
    'manifest.json': images.map(({ architecture, config, layers }) => ({
      Config: pathOf(config),
      RepoTags: [`weir:${version}${architecture === 'amd64' ? '' : `-${architecture}`}`],
      Layers: layers.map(pathOf),
    })),
  }
  for (const [name, content] of Object.entries(files)) {
    writeFileSync(join(layout, name), JSON.stringify(content))
  }
  pack(layout, archive)
}

/** Puts the program and its libraries, from Debian's packages, into a folder. */
function fillRoot(folder, program, architecture) {
  const system = `${folder}-system`
  const apt = `${folder}-apt`
  for (const name of ['lists/partial', 'archives/partial']) {
    mkdirSync(join(apt, name), { recursive: true })
  }
  // Reads the sources of this machine, and changes nothing outside the folder.
  const settings = {
    'APT::Architecture': architecture,
    'APT::Architectures': architecture,
    'APT::Sandbox::User': 'root',
    'Acquire::Languages': 'none',
    'Dir::Cache': apt,
    'Dir::State': apt,
    'Dir::State::status': '/dev/null',
  }
  const options = Object.entries(settings).map(([name, value]) => `--option=${name}=${value}`)
  run('apt-get', [...options, 'update'])
  const libraries = ['libstdc++6', 'libatomic1']
  run('apt-get', [...options, 'install', '--yes', '--download-only', ...libraries])
  const archives = readdirSync(join(apt, 'archives')).filter((name) => name.endsWith('.deb'))
  const records = archives.sort().map((name) => {
    const archive = join(apt, 'archives', name)
    run('dpkg-deb', ['--extract', archive, system])
    return `${run('dpkg-deb', ['--field', archive])}Status: install ok installed\n`
  })
  mkdirSync(join(system, 'var/lib/dpkg'), { recursive: true })
  writeFileSync(join(system, 'var/lib/dpkg/status'), records.join('\n'))
  run('scripts/release/image-root.sh', [folder, program, system])
  const files = readdirSync(join(folder, 'lib')).map((name) => join(folder, 'lib', name))
  const needed = run('objdump', ['--private-headers', program, ...files]).matchAll(/NEEDED +(\S+)/g)
  const names = new Set(files.map((file) => basename(file)))
  const missing = [...needed].map(([, name]) => name).filter((name) => !names.has(name))
  if (missing.length > 0) throw new Error(`image-root.sh leaves out ${missing.join(', ')}`)
}

/** Adds the files and settings of the image for one processor. */
function addImage(layout, folder, architecture) {
  const layer = `${folder}.tar`
  pack(folder, layer)
  const id = hash(readFileSync(layer))
  run('libdeflate-gzip', ['-9', layer])
  const content = readFileSync(`${layer}.gz`)
  console.log(`image for ${architecture}: ${(content.length / 1e6).toFixed(1)} MB`)
  const layers = [add(layout, 'layer.v1.tar+gzip', content)]
  const config = addJson(layout, 'config.v1', {
    created: new Date(process.env.SOURCE_DATE_EPOCH * 1_000).toISOString(),
    architecture,
    os: 'linux',
    config: containerSettings(),
    rootfs: { type: 'layers', diff_ids: [id] },
  })
  return { architecture, config, layers }
}

/** What the last stage of the Dockerfile says about containers. */
function containerSettings() {
  const dockerfile = readFileSync(join(root, 'deploy/Dockerfile'), 'utf8').replaceAll('\\\n', '')
  const [, stage] = dockerfile.split('\nFROM scratch\n')
  const instruction = (name) => stage.match(new RegExp(`^${name} +(.*)$`, 'm'))[1]
  const [times, command] = instruction('HEALTHCHECK').split(/ +CMD +/)
  const seconds = (name) => Number(times.match(`--${name}=(\\d+)s`)[1]) * 1e9
  return {
    User: instruction('USER'),
    ExposedPorts: Object.fromEntries(
      instruction('EXPOSE')
        .split(' ')
        .map((port) => [`${port}/tcp`, {}]),
    ),
    Env: instruction('ENV').split(/ +/),
    Entrypoint: JSON.parse(instruction('ENTRYPOINT')),
    Cmd: JSON.parse(instruction('CMD')),
    Healthcheck: {
      Test: ['CMD', ...JSON.parse(command)],
      Interval: seconds('interval'),
      Timeout: seconds('timeout'),
      StartPeriod: seconds('start-period'),
    },
  }
}

function addJson(layout, type, content) {
  return add(layout, `${type}+json`, Buffer.from(JSON.stringify(content)))
}

/** Returns the descriptor of the content. */
function add(layout, type, content) {
  const descriptor = { mediaType: `${TYPE}.${type}`, digest: hash(content), size: content.length }
  writeFileSync(join(layout, pathOf(descriptor)), content)
  return descriptor
}

function pathOf({ digest }) {
  return `blobs/${digest.replace(':', '/')}`
}

function hash(content) {
  return `sha256:${createHash('sha256').update(content).digest('hex')}`
}
