import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, statSync } from 'node:fs'
import { basename, join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { startWeir } from '../../bench/harness/weir-process.ts'
import { YAML_BYTES_MAX } from '../../src/base/documents/yaml-document.ts'
import type { DevAnnouncement } from '../../src/cli/dev/output.ts'
import type { WorkersAnnouncement } from '../../src/cli/server/serve-context.ts'
import { freePorts } from '../chaos/free-ports.ts'
import { releasedCommand, releaseMissing } from '../e2e/upgrade/released-build.ts'
import { noRelease, releaseFile } from '../support/installation/built-release.ts'
import { DebianRoot, debianRootMissing } from '../support/installation/debian-root.ts'
import {
  expectSharedLimit,
  type InstalledCommand,
  measureStart,
  prepareFolder,
  startInstalled,
} from '../support/installation/installed-command.ts'
import { expectOneLimit, ONE_LIMIT_RULES } from '../support/processes/one-limit.ts'
import { clusterOf } from '../support/processes/real-cluster.ts'
import { endNode } from '../support/processes/real-node.ts'

// Runs the executable file where there is no Node, and nothing else but the libraries that it needs.

const LIBRARIES = ['libc6', 'libgcc-s1', 'libstdc++6', 'libatomic1']
const PROGRAM = '/opt/weir'
/** A second rule, whose single token shows that workers share it. */
const RULES = `${ONE_LIMIT_RULES}  - { name: one, limits: [{ rate: 1/d }] }\n`
const missing = noRelease ?? debianRootMissing()

/** Names of a processor in Node, and in Debian. */
const ARCHITECTURES = { x64: 'amd64', arm64: 'arm64' } as const
const OWN = process.arch === 'arm64' ? 'arm64' : 'x64'

/** Unpacks the archive for a processor into an empty root. */
async function install(root: DebianRoot, processor: 'x64' | 'arm64'): Promise<void> {
  await root.unpack(ARCHITECTURES[processor], LIBRARIES)
  mkdirSync(join(root.folder, 'opt'))
  execFileSync('tar', [
    '-xzf',
    archiveFor(processor),
    '--strip-components=1',
    '-C',
    join(root.folder, 'opt'),
  ])
}

function archiveFor(processor: 'x64' | 'arm64'): string {
  return releaseFile(new RegExp(`-linux-${processor}\\.tar\\.gz$`))
}

describe('the executable file', () => {
  const root = new DebianRoot()
  const folder = join(root.folder, 'data')
  const command = { program: PROGRAM, prefix: root.prefix, folder, seenAs: '/data' }

  beforeEach(({ skip }) => skip(missing !== undefined, missing))
  beforeAll(async () => {
    if (missing === undefined) await install(root, OWN)
  })
  afterAll(() => root.remove())

  test('shares one limit, also after a node is killed', async ({ task }) => {
    const archive = archiveFor(OWN)
    task.meta.figures = { artefact: basename(archive), ...(await expectSharedLimit(command)) }
    expect(statSync(archive).size).toBeLessThan(45_000_000)
  })

  test('runs several workers', async () => {
    await prepareFolder(join(root.folder, 'workers'), RULES)
    const [http = 0, admin = 0, peer = 0] = await freePorts(3)
    const addresses = { listen: http, admin, 'peer-listen': peer }
    const flags = Object.entries(addresses).flatMap(([name, port]) => [
      `--${name}`,
      `127.0.0.1:${port}`,
    ])
    const secret = ['--secret-file', '/workers/secret.key', '--seeds', 'none']
    const words = ['serve', '--json', '--rules', '/workers/rules.yaml', '--workers', '2', ...secret]
    const host = await startWeir<WorkersAnnouncement>([...words, ...flags], root.prefix, PROGRAM)
    const ask = async () => (await fetch(`${host.announcement.http}/v1/gate?rule=one&key=a`)).status
    const statuses = [await ask(), await ask(), await ask()]
    expect(await endNode(host, 'SIGTERM')).toBe(0)
    expect(host.announcement.workers).toHaveLength(2)
    expect(statuses).toEqual([204, 429, 429])
  })

  test('runs a cluster for development', async () => {
    const [port = 0] = await freePorts(1)
    const words = ['dev', '--json', '--port', `${port}`, '--rules', '/data/rules.yaml']
    const dev = await startWeir<DevAnnouncement>(words, root.prefix, PROGRAM)
    const { nodes } = dev.announcement
    await expectOneLimit(
      nodes.map(({ name, http, pid }) => ({ name, url: http, kill: () => process.kill(pid, 9) })),
    )
    expect(await endNode(dev, 'SIGTERM')).toBe(0)
  })

  test('reads the largest rules file', async () => {
    const { text, lastKey } = largestRules()
    const large = { ...command, folder: join(root.folder, 'large'), seenAs: '/large' }
    await prepareFolder(large.folder, text)
    const [http = 0, admin = 0] = await freePorts(2)
    const node = await startInstalled(large, 'n1', http, ['--admin', `127.0.0.1:${admin}`])
    const ask = async () => (await fetch(`${node.url}/v1/gate?rule=shared&key=${lastKey}`)).status
    const statuses = [await ask(), await ask()]
    await node.kill()
    expect(statuses).toEqual([204, 429])
  })

  test('continues with the data and the identity of the previous release', async ({ skip }) => {
    skip(releaseMissing() !== undefined, releaseMissing())
    const ports = await freePorts(3)
    const old = await useData({ program: releasedCommand(), folder }, ports, 4)
    expect(await useData(command, ports, 0)).toEqual(old)
  })
})

/** Has as many overrides as fit, and the key of the last one. */
function largestRules(): { readonly text: string; readonly lastKey: string } {
  const lines = [ONE_LIMIT_RULES, 'overrides:\n']
  let bytes = lines.join('').length
  for (let user = 0; ; user++) {
    const line = `  - { rule: shared, key: user-${user}, limits: [{ rate: 1/d }] }\n`
    bytes += line.length
    if (bytes > YAML_BYTES_MAX) return { text: lines.join(''), lastKey: `user-${user - 1}` }
    lines.push(line)
  }
}

/** Runs a node with a data directory. Returns its identity, and what a check leaves of a key. */
async function useData(command: InstalledCommand, ports: readonly number[], cost: number) {
  const { folder, seenAs = folder } = command
  const [http = 0, admin = 0, peer = 0] = ports
  const node = await startInstalled(command, 'n1', http, [
    ...['--admin', `127.0.0.1:${admin}`, '--peer-listen', `127.0.0.1:${peer}`, '--seeds', 'none'],
    ...['--secret-file', join(seenAs, 'secret.key'), '--data-dir', join(seenAs, 'state')],
  ])
  const reply = await fetch(`${node.url}/v1/check`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ rule: 'shared', key: 'alice', cost }),
  })
  const { remaining } = (await reply.json()) as { readonly remaining: number }
  const { id } = await clusterOf(node.announcement)
  expect(await endNode(node, 'SIGTERM')).toBe(0)
  return { id, remaining }
}

test('the executable file for arm64 starts in an emulator', async ({ skip }) => {
  skip(missing !== undefined, missing)
  skip(OWN === 'arm64', 'this machine needs no emulator')
  skip(readFileSync('/etc/os-release', 'utf8').includes('ID=ubuntu'), 'Ubuntu has other mirrors')
  const root = new DebianRoot()
  try {
    await install(root, 'arm64')
    await root.unpack('amd64', ['qemu-user-static'])
    const folder = join(root.folder, 'data')
    await prepareFolder(folder)
    const prefix = [...root.prefix, '/usr/bin/qemu-aarch64-static']
    // The times say nothing about a real machine.
    await measureStart({ program: PROGRAM, prefix, folder, seenAs: '/data' })
    expect(statSync(archiveFor('arm64')).size).toBeLessThan(45_000_000)
  } finally {
    root.remove()
  }
})
