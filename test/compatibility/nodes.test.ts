import { copyFileSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pino } from 'pino'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { asInPreviousRelease } from '../../src/control/previous-release.ts'
import { parseRules } from '../../src/rules/loading/load.ts'
import type { TestNode } from '../support/in-process/test-node.ts'
import { folderOfTest } from '../support/temporary-folder.ts'
import { restore } from './backup-requests.ts'
import { bookOf, offersOf, startTestNode, type TestNodeSettings } from './frozen.ts'
import { openNode } from './released-node.ts'
import {
  framesOf,
  LAST_RELEASE,
  RELEASES,
  RELEASES_WITH_RESERVATIONS,
  releasesSince,
  rulesFileOf,
  samplesOf,
} from './samples.ts'
import { CLUSTER_NAME, CUSTOMER, CUSTOMER_USE, FIRST_MS, SECOND_MS } from './scenario.ts'

// Nodes that start with the files of a release are the same members and know the same counts.

/** Five minutes after the snapshot. */
const NOW_MS = SECOND_MS + 300_000

const AGE_MS = NOW_MS - SECOND_MS

/** The version of each sample's rules after the upgrade steps, as release 0.8.0 computes it. */
const VERSIONS_AFTER_STEPS: Readonly<Record<string, string>> = {
  '0.1.0': 'a49afcc0c746febf',
  '0.2.0': 'f0e57856914f43dc',
  '0.3.0': 'd81270b72d1727ad',
  '0.4.0': '254dd5829c050549',
  '0.5.0': '08ad623dc5f826d5',
  '0.6.0': '3ea52d18b93ead84',
  '0.7.0': 'de6cb4efae73d401',
  '0.8.0': 'de6cb4efae73d401',
}

/** What a node logs when it has read the files. */
function loadedOf(release: string): readonly object[] {
  if (release === '0.1.0') return [{ event: 'snapshot_loaded', ageMs: AGE_MS, counts: 14 }]
  return [
    { event: 'limits_loaded', changes: 7 },
    { event: 'snapshot_loaded', ageMs: AGE_MS, counts: 19 },
  ]
}

function start(
  release: string,
  options: Omit<TestNodeSettings, 'rules' | 'clock'>,
): Promise<TestNode> {
  const rules = rulesFileOf(release)
  return startTestNode({ rules, clock: { nowMs: () => NOW_MS }, ...options })
}

/** The hash of the key `alice` under one of the three salts. */
function aliceHash(release: string, salt: 0 | 1 | 2): string | undefined {
  return samplesOf(release).keyHashes[0]?.[2 + salt]
}

describe.each(RELEASES)('a node of a cluster, with the files of release %s', (release) => {
  const samples = samplesOf(release)
  const secretFile = samples.pathOf('secret.key')
  let node: TestNode
  beforeAll(async () => {
    const identityFile = samples.pathOf('identity.key')
    node = await start(release, { cluster: { name: CLUSTER_NAME, secretFile, identityFile } })
  })
  afterAll(() => node.close())

  test('has the peer id of its stored identity', () => {
    expect(node.cluster().id).toBe(samples.peerId)
  })

  test('hashes keys with a salt from its secret file', () => {
    expect(node.inspect('hourly', 'alice')).toMatchObject({ hash: aliceHash(release, 0) })
  })
})

test.each(RELEASES_WITH_RESERVATIONS)(
  'a node settles a reservation that a node of release %s in its cluster gave out',
  async (release) => {
    const { pathOf, reservations } = samplesOf(release)
    const cluster = { name: CLUSTER_NAME, secretFile: pathOf('secret.key'), listen: [] }
    const node = await start(release, { cluster })
    onTestFinished(() => node.close())
    expect(await node.settle(reservations[0], 4)).toMatchObject({ type: 'settled', again: false })
  },
)

test('a node offers its peers the protocol and the gossip topic of the last release', async () => {
  const secretFile = samplesOf(LAST_RELEASE).pathOf('secret.key')
  const node = await start(LAST_RELEASE, { cluster: { name: CLUSTER_NAME, secretFile } })
  onTestFinished(() => node.close())
  const topic = '/payments/rl/1/delta'
  const { protocols, topics } = await offersOf(node.peerAddresses[0] ?? '', { secretFile, topic })
  const { protocolVersion } = framesOf(LAST_RELEASE)
  expect(protocols).toContain(`/weir/frames/${protocolVersion}//payments/rl/1/delta`)
  expect(topics).toEqual([topic])
})

test('a node without a secret hashes keys as in each release', async () => {
  const node = await start(LAST_RELEASE, { cluster: { name: CLUSTER_NAME } })
  onTestFinished(() => node.close())
  for (const release of RELEASES)
    expect(node.inspect('hourly', 'alice'), release).toMatchObject({ hash: aliceHash(release, 2) })
})

describe.each(RELEASES)('a node with the data directory of release %s', (release) => {
  const { pathOf, rulesVersion, ruleNames } = samplesOf(release)
  const folder = mkdtempSync(join(tmpdir(), 'weir-compatibility-'))
  const log: object[] = []
  let node: TestNode
  beforeAll(async () => {
    const snapshotFile = join(folder, 'snapshot')
    const limitsFile = join(folder, 'limits.log')
    copyFileSync(pathOf('snapshot.bin'), snapshotFile)
    if (existsSync(pathOf('limits.log'))) copyFileSync(pathOf('limits.log'), limitsFile)
    const lines = { write: (line: string) => log.push(JSON.parse(line)) }
    const files = { snapshotFile, limitsFile }
    node = await start(release, { name: 'third', ...files, log: pino({ base: null }, lines) })
  })
  afterAll(async () => {
    await node.close()
    rmSync(folder, { recursive: true })
  })

  test('reads all of it', () => {
    expect(log).toMatchObject(loadedOf(release))
  })

  // A level never underestimates: tokens of a slice come back from the end of the slice on.
  test.each([
    ['hourly', 'alice', 450_000, 35, ['3929952 first 30', '3929953 second 12']],
    ['hourly', 'bob', 450_000, 5, ['3929953 second 5']],
    ['hourly', 'carol', 450_000, 4, ['3929953 second 10', '3929953 second 6']],
    ['hourly', 'dave', 450_000, 10, ['3929953 second 10']],
    ['daily', 'alice', 2_700_000, 7, ['654992 first 7']],
    ['monthly', 'größe', 281_476_595_229_186, 24, ['672 first 11', '672 second 13']],
    ['first-hit', '__proto__', 112_500, 7, ['15719808 first 3', '15719813 second 4']],
    ['jobs', 'alice', 225_000, 1, ['7859904 first 2', '7859904 second 1']],
    ['jobs', 'bob', 225_000, 0, []],
  ])(
    'knows the counts and the level of rule %s and key %s',
    (rule, key, sliceMs, level, counts) => {
      const inspection = node.inspect(rule, key)
      if (!('limits' in inspection)) throw new Error(inspection.detail)
      const [limit] = inspection.limits
      expect(limit).toMatchObject({ sliceMs, level })
      const found = limit?.counts.map(({ slice, node, tokens }) => `${slice} ${node} ${tokens}`)
      expect(found).toEqual(counts)
    },
  )

  test('knows which process admitted what', () => {
    const inspection = node.inspect('hourly', 'alice')
    if (!('limits' in inspection)) throw new Error(inspection.detail)
    const starts = inspection.limits[0]?.counts.map(({ incarnation }) => {
      return Math.floor(incarnation / 4_096)
    })
    expect(starts).toEqual([FIRST_MS, SECOND_MS])
  })

  if (RELEASES_WITH_RESERVATIONS.includes(release)) {
    test('knows which reservations were settled', async () => {
      const [, settled, open] = samplesOf(release).reservations
      expect(await node.settle(settled, 3)).toMatchObject({ type: 'settled', again: true })
      expect(await node.settle(open, 3)).toMatchObject({ type: 'settled', again: false })
    })
  }

  test('hashes keys with the salt of the default name', () => {
    expect(node.inspect('hourly', 'alice')).toMatchObject({ hash: aliceHash(release, 1) })
  })

  test('reads the rules file and gives its rules the same version and names', () => {
    expect(node.status().rules.version).toBe(VERSIONS_AFTER_STEPS[release] ?? rulesVersion)
    // Release 0.1.0 has a counter for each override. Now that with the name of the rule counts its keys.
    const expected =
      release === '0.1.0'
        ? ruleNames.map((name) => name.replace(/^per-api-key!.*/, 'per-api-key'))
        : ruleNames
    expect(asInPreviousRelease(bookOf(node)).coreRules.map(({ name }) => name)).toEqual(expected)
  })
})

test.each(releasesSince('0.4.0'))(
  'debts, permits and carried use of release %s count once',
  async (release) => {
    const node = await openNode(release, NOW_MS, {
      snapshotFile: 'adjusted-snapshot.bin',
      limitsFile: 'adjusted-limits.log',
    })
    expect(await node.check({ rule: 'plans', key: 'acme', cost: 1 })).toMatchObject({
      remaining: 120 - 90 - 5 - 1,
    })
    expect(await node.check({ rule: 'exports', key: 'alice', cost: 1 })).toMatchObject({
      remaining: 100 - 70 - 1,
    })
    // The key owed 100 tokens five minutes ago, and gets one a minute. Slices round the time up.
    expect(await node.check({ rule: 'hourly', key: 'alice', cost: 1 })).toMatchObject({
      retryAfterMs: expect.toSatisfy((ms: number) => ms >= 96 * 60_000 && ms < 120 * 60_000),
    })
  },
)

describe.each(releasesSince('0.5.0'))('a node with the keyring of release %s', (release) => {
  const { json, pathOf, reservations } = samplesOf(release)
  const { restored, summarised, reserved } = CUSTOMER_USE
  const used = restored + summarised + reserved
  const open = async (files: Pick<TestNodeSettings, 'snapshotFile'> = {}) => {
    const cluster = { name: CLUSTER_NAME, secretFile: pathOf('keyring.key'), listen: [] }
    const node = await start(release, { cluster, ...files })
    onTestFinished(() => node.close())
    return node
  }
  const expectUsed = async (node: TestNode, tokens: number) => {
    expect(await node.check({ ...CUSTOMER, cost: 0 })).toMatchObject({
      remaining: 100 - tokens,
      resetMs: Date.UTC(2026, 0, 20) - NOW_MS,
    })
  }

  test('keeps the hashes of its retired first key, and settles what that has signed', async () => {
    const node = await open()
    expect(node.inspect('hourly', 'alice')).toMatchObject({ hash: aliceHash(release, 0) })
    expect(await node.settle(reservations[0], 4)).toMatchObject({ type: 'settled', again: false })
  })

  test('counts the summaries in a snapshot once, until the billing day', async () => {
    const snapshotFile = join(folderOfTest().folder, 'snapshot')
    copyFileSync(pathOf('summarised-snapshot.bin'), snapshotFile)
    for (const summary of ['former:', 'restored:'])
      expect(readFileSync(snapshotFile, 'latin1')).toContain(summary)
    const node = await open({ snapshotFile })
    await expectUsed(node, used)
    await restore(node, readFileSync(pathOf('cluster.backup')))
    await expectUsed(node, used)
    await node.settle(json<string>('billed-reservation.json'), 4)
    await expectUsed(node, used - reserved + 4)
  })

  test('adds the counts of a backup to its own, and applies its limits', async () => {
    const node = await open()
    await node.check({ ...CUSTOMER, cost: 3 })
    await restore(node, readFileSync(pathOf('cluster.backup')))
    await expectUsed(node, used + 3)
    expect(await node.check({ rule: 'monthly', key: 'acme', cost: 1 })).toMatchObject({
      remaining: 4_999,
    })
  })
})

test('rules that rely on the defaults have the version that release 0.8.0 gives them', () => {
  const rules = `version: 1
tiers: { free: { limits: [{ rate: 5/month }] } }
rules:
  - { name: plans, tier: '{descriptor.plan}', tier_default: free }
  - { name: pages, match: { path: /Docs/ }, key: '{path}', limits: [{ rate: 5/m }] }
  - { name: regions, regions: lease, limits: [{ rate: 500/m }] }
`
  expect(parseRules(rules, 'rules.yaml').version).toBe('ee6a1bd771211192')
})
