import { pino } from 'pino'
import { describe, expect, test } from 'vitest'
import { EntryVersions } from '../../../cluster/entries/entry-versions.ts'
import { convertEntries } from '../../../src/control/managed/converted-entries.ts'
import { importLimits } from '../../../src/control/managed/imports/limit-import.ts'
import { LimitEditor } from '../../../src/control/managed/limit-editor.ts'
import { LimitIds } from '../../../src/control/managed/limit-ids.ts'
import { LimitIndex } from '../../../src/control/managed/limit-index.ts'
import { ManagedLimits } from '../../../src/control/managed/managed-limits.ts'
import { exportLimits } from '../../../src/control/managed/views/limit-export.ts'
import { listChanges, listLimits } from '../../../src/control/managed/views/limit-list.ts'
import type { LimitView } from '../../../src/control/managed/views/limit-view.ts'
import { ReplicatedEntryStore } from '../../../src/control/store/replicated-entry-store.ts'
import type { RuleAnswer } from '../../../src/rules/evaluation/rule-answer.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { deriveHashSecrets } from '../../../src/runtime/cluster/hash-secrets.ts'
import { MemoryNode } from '../../support/in-process/memory-node.ts'
import { fileOf, resultsOf } from '../../support/limits/limit-imports.ts'

const SECRET = new LimitIds(deriveHashSecrets(Buffer.from('a secret')))
const BOOK = parseRulesValue({
  rules: [
    { name: 'per-user', limits: [{ rate: '5/m' }] },
    { name: 'per-host', key: '{host}', limits: [{ rate: '5/m' }] },
  ],
  overrides: [{ rule: 'per-user', key: 'known', limits: [{ rate: '7/m' }] }],
})
const ACME = { rule: 'per-user', key: 'acme', limits: [{ rate: '50/m' }] }
const BY_OPS = { author: 'ops' }

function world({ ids = SECRET, hashesKeys = true } = {}) {
  const node = new MemoryNode(BOOK)
  const nowMs = () => node.nowMs
  const log = pino({ level: 'silent' })
  const store = new ReplicatedEntryStore({
    replica: node.replica,
    nowMs,
    log,
    entryLog: undefined,
  })
  const limits = new ManagedLimits(BOOK, { store, log, nowMs, ids, hashesKeys })
  limits.start((book) => node.driver.changeRules(book))
  const editor = new LimitEditor(limits)
  const limitOf = (key: string, rule = 'per-user') =>
    (node.check({ rule, key, cost: 0 }) as RuleAnswer).limit
  const set = async (value: unknown) => {
    const result = await editor.set(value, BY_OPS)
    if (result.type === 'refused') throw new Error(result.detail)
    return result
  }
  const find = (key: string) =>
    listLimits(limits, editor, { limit: 10, rule: 'per-user', key }) as {
      readonly id: string
      readonly limits: readonly LimitView[]
    }
  /** Everything that is stored or sent. */
  const stored = () => JSON.stringify([...node.replica.entries.versions.all()])
  return { node, limits, editor, limitOf, set, find, stored }
}

async function collect<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const all: Item[] = []
  for await (const item of items) all.push(item)
  return all
}

describe('if only hashes of keys are stored', () => {
  test('limits apply, and are found, replaced, removed and restored by the key', async () => {
    const { editor, limitOf, set, find, stored } = world()
    expect((await set(ACME)).changes).toEqual([
      'override of per-user for "acme" is added: 50/m burst 50, instead of 5/m burst 5',
    ])
    expect([limitOf('acme'), limitOf('other')]).toEqual([50, 5])
    const { id, limits } = find('acme')
    expect(limits).toMatchObject([{ key_hash: SECRET.hashOf(id), limits: ACME.limits }])
    expect((await set({ ...ACME, limits: [{ rate: '60/m' }] })).changes).toEqual([
      'override of per-user for "acme": limits 50/m burst 50 -> 60/m burst 60',
    ])
    await editor.remove(id, BY_OPS)
    expect(limitOf('acme')).toBe(5)
    await editor.undo(id, BY_OPS)
    expect(limitOf('acme')).toBe(60)
    expect(stored()).not.toMatch('acme')
  })

  test('what was read can be sent back, and the changes are explained', async () => {
    const { limits, editor, limitOf, set, find } = world()
    await set(ACME)
    const [view] = find('acme').limits
    await set({ ...view, limits: [{ rate: '70/m' }] })
    await editor.set({ limits: [{ rate: '80/m' }] }, BY_OPS, view?.id)
    expect(limitOf('acme')).toBe(80)
    expect(limits.changeOfKey('per-user', 'acme')).toMatchObject(BY_OPS)
    const { id = '', key_hash } = view ?? {}
    expect(listChanges(limits, 10, id)).toMatchObject([{ key_hash }, { key_hash }, { key_hash }])
  })

  test('an export can be imported into the same cluster only', async () => {
    const first = world()
    await first.set(ACME)
    for (const format of ['ndjson', 'csv'] as const) {
      const lines = await collect(exportLimits(first.limits, format))
      const importInto = ({ limits }: ReturnType<typeof world>) =>
        resultsOf(importLimits(limits, fileOf(lines.join('')), BY_OPS))
      const same = world({ hashesKeys: false })
      await importInto(same)
      expect(same.limitOf('acme')).toBe(50)
      const other = await importInto(
        world({ ids: new LimitIds(deriveHashSecrets(Buffer.from('another'))) }),
      )
      expect(JSON.stringify(other)).toMatch('was not made with the secret of this cluster')
    }
  })

  test('limits that need the text of the key are refused', async () => {
    const { set } = world()
    const needingText = [
      { ...ACME, key: 'team-*' },
      { ...ACME, key: '10.0.0.0/8' },
    ]
    for (const value of needingText) await expect(set(value)).rejects.toThrow('needs the text')
  })

  test('the limits of another secret cannot be found by trying keys', () => {
    const target = { kind: 'key', name: 'per-user', key: 'acme' } as const
    const rule = { name: 'per-user' }
    const other = new LimitIds(deriveHashSecrets(Buffer.from('another')))
    expect(other.idOf(target, rule)).not.toBe(SECRET.idOf(target, rule))
    expect(other.secretName).not.toBe(SECRET.secretName)
  })
})

test('members that store texts and members that store hashes use the same limits', async () => {
  const [hashing, plain] = [world(), world({ hashesKeys: false })]
  const send = (from: typeof plain, to: typeof plain) => {
    const writes = [...from.node.replica.entries.versions.table.writes()]
    to.node.replica.entries.restore(writes, to.node.nowMs)
    return to.limits.load()
  }
  await hashing.set(ACME)
  await send(hashing, plain)
  expect(plain.limitOf('acme')).toBe(50)
  plain.node.nowMs += 1_000
  await plain.set({ ...ACME, limits: [{ rate: '60/m' }] })
  expect(plain.limits.size).toBe(1)
  await send(plain, hashing)
  expect([hashing.limitOf('acme'), hashing.limits.size]).toEqual([60, 1])
})

test.each([
  ['acme', ACME.limits],
  ['/v1/orders', ACME.limits],
  ['acme', [...ACME.limits, { rate: '500/h' }]],
  ['team-*', ACME.limits],
])('a node that stores hashes notices the text of the key %s with %j', async (key, limits) => {
  const plain = world({ hashesKeys: false })
  await plain.set({ ...ACME, key, limits })
  const index = new LimitIndex(BOOK, plain.limits.store, SECRET)
  for (const write of plain.limits.store.list()) index.set(write)
  expect(index.hasTexts).toBe(true)
})

test('after a change of the secret, limits with texts apply, and others are counted as lost', async () => {
  const before = world({ hashesKeys: false })
  const rule = { name: 'shops', key: '{host}', limits: [{ rate: '9/m' }] }
  await before.set(rule)
  await before.set({ rule: 'shops', key: 'Shop.Example', limits: [{ rate: '90/m' }] })
  const { limit } = await before.set(ACME)
  await before.set({ ...ACME, key: 'gone' })
  await before.editor.remove(before.find('gone').id, BY_OPS)
  const hash = `${'a'.repeat(16)}.${SECRET.secretName}`
  await before.set({ rule: 'per-user', key_hash: hash, limits: 'unlimited' })

  const ids = new LimitIds(deriveHashSecrets(Buffer.from('another')))
  const former = new EntryVersions()
  for (const write of before.node.replica.entries.versions.all()) former.merge(write)
  const { writes, lost } = convertEntries(former, BOOK, ids)
  const after = world({ ids })
  after.node.replica.entries.restore(writes, after.node.nowMs)
  await after.limits.load()
  expect(lost).toBe(1)
  expect([after.limitOf('acme'), after.limitOf('gone')]).toEqual([50, 5])
  expect(after.limitOf('shop.example', 'shops')).toBe(90)
  const { id, limits } = after.find('acme')
  expect(id).not.toBe(limit?.id)
  expect(limits).toMatchObject([{ version: limit?.version }])
  expect(after.limits.store.get(after.find('gone').id)?.value).toBeNull()
})
