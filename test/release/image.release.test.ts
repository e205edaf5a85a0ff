import { execFileSync } from 'node:child_process'
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { freePorts } from '../chaos/free-ports.ts'
import { Docker } from '../deploy/docker.ts'
import { noRelease, releaseFile, releaseFolder } from '../support/installation/built-release.ts'
import { componentsIn, listedComponents } from '../support/installation/components.ts'
import { example } from '../support/manual/page-examples.ts'
import { expectOneLimit, firstAnswer, ONE_LIMIT_RULES } from '../support/processes/one-limit.ts'
import { folderOfTest } from '../support/temporary-folder.ts'

// Loads the container image, and runs three nodes of it.

const IMAGE = /-image\.tar$/
const NETWORK = 'weir-image-test'
const NAMES = ['weir-1', 'weir-2', 'weir-3']
const BYTES_MAX = 70e6
const COMPONENTS = 'usr/share/weir/components'
const DEBIAN_PACKAGES = ['libatomic1', 'libc6', 'libgcc-s1', 'libstdc++6']
const docker = new Docker()
const missing = noRelease ?? docker.missing

interface Descriptor {
  readonly digest: string
  readonly size: number
  readonly platform: { readonly architecture: string }
}

const read = (path: string) => {
  const text = execFileSync('tar', ['-xOf', releaseFile(IMAGE), `./${path}`], { encoding: 'utf8' })
  return JSON.parse(text)
}
const pathOf = ({ digest }: Descriptor) => `blobs/${digest.replace(':', '/')}`

function layersFor(processor: string): Descriptor[] {
  const images: Descriptor[] = read(pathOf(read('index.json').manifests[0])).manifests
  const image = images.find(({ platform }) => platform.architecture === processor)
  return read(pathOf(image as Descriptor)).layers
}

describe.skipIf(noRelease !== undefined)('the image', () => {
  test.for(['amd64', 'arm64'])('is small for %s', (processor, { task }) => {
    const bytes = layersFor(processor).reduce((sum, { size }) => sum + size, 0)
    task.meta.figures = { artefact: `image, ${processor}`, bytes }
    expect(bytes).toBeLessThan(BYTES_MAX)
  })

  test.for(['amd64', 'arm64'])('tells scanners what it contains for %s', (processor) => {
    const { folder } = folderOfTest()
    for (const layer of layersFor(processor)) {
      const unpack = 'tar -xOf "$0" "./$1" | tar -xz -C "$2"'
      execFileSync('sh', ['-c', unpack, releaseFile(IMAGE), pathOf(layer), folder])
    }
    const text = (path: string) => readFileSync(join(folder, path), 'latin1')
    const all = listedComponents(readFileSync(releaseFile(/^components\.cdx\.json$/), 'utf8'))
    const [, version] = /\0node\.js\/v([\d.]+)/.exec(text(`${COMPONENTS}/node`)) ?? []
    const { manifests, listed } = componentsIn(join(folder, COMPONENTS))
    expect(listed).toEqual(all)
    expect([...manifests, `node ${version}`].sort()).toEqual(all)

    const query = [`--admindir=${folder}/var/lib/dpkg`, '--list']
    const rows = execFileSync('dpkg-query', query, { encoding: 'utf8' }).matchAll(
      /^ii +([^\s:]+)/gm,
    )
    expect([...rows].map(([, name]) => name)).toEqual(DEBIAN_PACKAGES)
    expect(text('etc/os-release')).toMatch(/^VERSION_ID=/m)
    expect(text('etc/debian_version')).toMatch(/^\d/)
  })
})

describe.skipIf(missing !== undefined)('a cluster of the image', () => {
  let image: string
  beforeAll(async () => {
    await docker.install()
    symlinkSync(releaseFolder, join(docker.project, 'release'))
    const output = await docker.shell(example('docs/operation/docker.md', 'sh', 'docker load'))
    image = /Loaded image: (\S+)/.exec(output)?.[1] ?? ''
    writeFileSync(join(docker.folder, 'rules.yaml'), ONE_LIMIT_RULES)
    const key = await docker.run('run', '--rm', 'weir:local', 'keygen')
    writeFileSync(join(docker.folder, 'secret.key'), `${key}\n`)
    await docker.run('network', 'create', NETWORK)
  })
  afterAll(async () => {
    if (image) await docker.run('network', 'rm', NETWORK)
    await docker.remove()
  })

  test.each([
    ['its own user', []],
    ['another user', ['--user', '12345:0']],
  ])('runs three nodes with one limit as %s', async (_, user) => {
    const ports = await freePorts(NAMES.length)
    const nodes = NAMES.map((name, at) => {
      const url = `http://127.0.0.1:${ports[at]}`
      return { name, url, kill: () => endSilently(name) }
    })
    try {
      for (const { name, url } of nodes) await startNode(name, url, user)
      for (const { url } of nodes) await firstAnswer(url, performance.now())
      expect(await docker.run('exec', 'weir-1', 'weir', 'doctor', '--ready')).toContain('PASS')
      await expectOneLimit(nodes)
    } finally {
      await docker.run('rm', '--force', '--volumes', ...NAMES)
    }
  })

  /** As when its machine loses power: nothing answers at its address, not even with a refusal. */
  async function endSilently(name: string): Promise<void> {
    await docker.run('network', 'disconnect', NETWORK, name)
    await docker.run('kill', name)
  }

  async function startNode(name: string, url: string, options: readonly string[]): Promise<void> {
    const settings = {
      NAME: name,
      PEER_LISTEN: '0.0.0.0:4001',
      ADVERTISE: `${name}:4001`,
      SEEDS: NAMES.map((node) => `${node}:4001`).join(),
      SECRET_FILE: '/etc/weir/secret.key',
      RULES: '/etc/weir/rules.yaml',
      OPEN_ACCESS: 'true',
    }
    const variables = Object.entries(settings).map(([option, value]) => `WEIR_${option}=${value}`)
    const files = ['rules.yaml', 'secret.key'].map(
      (file) => `${join(docker.folder, file)}:/etc/weir/${file}:ro`,
    )
    await docker.run(
      ...['run', '--detach', '--name', name, '--network', NETWORK, '--read-only', ...options],
      ...['--publish', `${new URL(url).host}:8080`],
      ...['/var/lib/weir', ...files].flatMap((volume) => ['--volume', volume]),
      ...variables.flatMap((variable) => ['--env', variable]),
      image,
    )
  }
})

if (missing !== undefined) test('a cluster of the image', ({ skip }) => skip(missing))
