import { execFile } from 'node:child_process'
import { copyFileSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { startWeir, WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'
import { writePreSharedKey } from '../../../src/cli/commands/keygen.ts'
import { outputOf } from '../../cli/command-output.ts'
import { runsAllCases } from '../../support/main-cases.ts'
import { example } from '../../support/manual/page-examples.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import {
  Customers,
  EXACT_SUMS,
  eventsOf,
  expectRefused,
  expectUsed,
  hasNoLinks,
  keepSecret,
  QUOTA_RULES,
  STEPS,
  saveSecretAs,
  take,
  weir,
  withCrlf,
} from '../../support/processes/key-change.ts'
import { checkAt } from '../../support/processes/node-requests.ts'
import { clusterOf, keyOwnedBy, reachedMembers } from '../../support/processes/real-cluster.ts'
import { endNode, type RealNode, stopProcess, within } from '../../support/processes/real-node.ts'
import { clusterOfTest, emptyCluster } from '../../support/processes/test-clusters.ts'

// The key of a cluster changes under traffic.

/** Returns a function that lists the peers in all later log lines of an event. */
function watchPeers(nodes: readonly RealNode[], event: string): () => string[] {
  const before = new Set(nodes.flatMap((node) => eventsOf(node, event)))
  return () => {
    const lines = nodes.flatMap((node) => eventsOf(node, event)).filter((it) => !before.has(it))
    return [...new Set(lines.map((line) => JSON.parse(line).peer))]
  }
}

test('running nodes follow the steps of the manual, and keep all counts and links', async () => {
  const cluster = await clusterOfTest(3, QUOTA_RULES, EXACT_SUMS)
  const nodes = cluster.live
  const [first] = nodes as [RealNode]
  const oldSecret = keepSecret(cluster, 'old.key')
  const customers = await Customers.start(nodes)
  const unlinked = watchPeers(nodes, 'link_down')

  for (const line of example('docs/operation/security.md', 'sh', 'weir keyring use')
    .trim()
    .split('\n')) {
    const words = line.replace(/ +#.*/, '').replace('secret.key', cluster.secretFile).split(' ')
    const isWait = words.includes('wait')
    await weir(...words.slice(1), ...(isWait ? ['--admin', first.admin] : []))
    if (isWait) await customers.reserve()
  }

  expect(await expectRefused(cluster, first, oldSecret)).toContain('weir keyring')
  await writePreSharedKey(join(cluster.folder, 'other.key'))
  const otherSecret = ['--secret-file', join(cluster.folder, 'other.key')]
  expect(await expectRefused(cluster, first, otherSecret)).toContain('weir keyring')
  await customers.expectExact()
  expect(unlinked()).toEqual([])
})

if (runsAllCases()) {
  test('a linked node that has only the removed key is cut off, and the others stay linked', async () => {
    const cluster = await clusterOfTest(4, QUOTA_RULES, EXACT_SUMS)
    const nodes = cluster.live
    const [first] = nodes as [RealNode]
    const holder = await cluster.launch('holder', first.peer, keepSecret(cluster, 'old.key'))
    await cluster.settled(5)
    // A node that is cut off takes its last counts with it, as in a crash.
    const keys = await Promise.all(nodes.map((node) => keyOwnedBy(node, 'quota', node.name)))
    const customers = await Customers.start(nodes, keys)
    const unlinked = watchPeers(nodes, 'link_down')
    const cutOff = watchPeers(nodes, 'peer_key_removed')

    for (const [at, step] of STEPS.entries()) {
      await weir('keyring', step, cluster.secretFile)
      await within(PATIENCE_MS, async () =>
        nodes.every((node) => eventsOf(node, 'keyring_changed').length > at),
      )
      if (step !== 'add') continue
      const wait = ['keyring', 'wait', cluster.secretFile, '--admin', first.admin, '--timeout', '0']
      expect((await outputOf(...wait)).join('\n')).toMatch(/^unwell\n.*holder/s)
    }

    await within(PATIENCE_MS, () => hasNoLinks(holder))
    await within(PATIENCE_MS, async () => eventsOf(holder, 'handshake_failed').length > 0)
    expect(await hasNoLinks(holder)).toBe(true)
    const { id } = await clusterOf(holder)
    await endNode(holder, 'SIGKILL')
    await customers.expectExact()
    expect([unlinked(), cutOff()]).toEqual([[id], [id]])
  })

  test('each worker follows the file, and a command in its container reads the wanted keys from a pipe', async () => {
    const cluster = await emptyCluster(QUOTA_RULES)
    const { process: parent, announcement } = await startWeir<{ workers: { admin: string }[] }>([
      ...['serve', '--json', '--workers', '2', '--rules', cluster.rulesFile],
      ...['--listen', '127.0.0.1:0', '--admin', '127.0.0.1:0', '--peer-listen', '127.0.0.1:0'],
      ...['--secret-file', cluster.secretFile],
    ])
    onTestFinished(() => stopProcess(parent, 'SIGKILL'))
    const { admin } = announcement.workers[0] as { admin: string }
    await within(PATIENCE_MS, async () => reachedMembers(await clusterOf({ admin })) === 2)
    for (const step of STEPS) {
      await weir('keyring', step, cluster.secretFile)
      const words = [WEIR_COMMAND, 'keyring', 'wait', '-', '--admin', admin]
      const waiting = promisify(execFile)(process.execPath, words)
      waiting.child.stdin?.end(readFileSync(cluster.secretFile))
      expect((await waiting).stdout).toMatch(/^all 2 nodes: primary key/)
    }
  })
}

test('copies of a key with other line ends form one cluster, and any of them changes its key', async () => {
  const cluster = await emptyCluster(QUOTA_RULES)
  const copies = [withCrlf, (text: string) => text.trimEnd(), (text: string) => `${text} \n`].map(
    (convert, at) => saveSecretAs(cluster, `${at}.key`, convert),
  )
  const first = await cluster.launch('n0', [], copies[0])
  await take(first, 'ada', 900)
  await Promise.all([1, 2].map((at) => cluster.launch(`n${at}`, first.peer, copies[at])))
  await expect.poll(() => cluster.settled(3)).toBeUndefined()
  for (const node of cluster.live) await expectUsed(node, 'ada', 900)

  const customers = await Customers.start(cluster.live)
  for (const step of STEPS) {
    await weir('keyring', step, cluster.secretFile)
    for (const [, path] of copies) copyFileSync(cluster.secretFile, path)
    await weir('keyring', 'wait', cluster.secretFile, '--admin', first.admin)
  }
  const late = await cluster.launch('late', first.peer)
  await expect.poll(() => cluster.settled(4)).toBeUndefined()

  await expectUsed(late, 'ada', 900)
  await customers.expectExact()
  expect(cluster.live.flatMap((node) => eventsOf(node, 'peer_incompatible'))).toEqual([])
})

test('stored counts apply with any copy of the key, also if a node without them has started first', async () => {
  const cluster = await emptyCluster(QUOTA_RULES)
  const data = cluster.dataFlags('n1')
  const before = await cluster.launch('n1', [], [...data, ...saveSecretAs(cluster, 'a', withCrlf)])
  await take(before, 'ada', 900)
  await endNode(before, 'SIGTERM')
  const empty = await cluster.launch('n2')
  await take(empty, 'ada', 50)
  await weir(
    'limits',
    'block',
    '--rule',
    'quota',
    '--key',
    'eve',
    '--until',
    '2h',
    '--admin',
    empty.admin,
  )

  await cluster.launch('n1', empty.peer, data)

  await expect.poll(() => cluster.settled(2)).toBeUndefined()
  for (const node of cluster.live) {
    await expectUsed(node, 'ada', 950)
    expect(await checkAt(node, { rule: 'quota', key: 'eve' })).toMatchObject({ allowed: false })
  }
})

test('a backup is restored with another copy of the key, and adds to the usage since the loss', async () => {
  const cluster = await clusterOfTest(1, QUOTA_RULES)
  const backup = join(cluster.folder, 'weir.backup')
  await take(cluster.named('n1'), 'ada', 900)
  await weir('backup', backup, '--admin', cluster.named('n1').admin)
  await endNode(cluster.named('n1'), 'SIGKILL')
  const copy = saveSecretAs(cluster, 'copy.key', (text) => text.trimEnd())
  const first = await cluster.launch('m1', [], copy)
  const second = await cluster.launch('m2', first.peer, copy)
  await cluster.settled(2)
  await take(first, 'ada', 50)

  await weir('restore', backup, '--admin', second.admin)

  await expect.poll(() => cluster.settled(2)).toBeUndefined()
  for (const node of cluster.live) await expectUsed(node, 'ada', 950)
})
