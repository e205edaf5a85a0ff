import { pino } from 'pino'
import { afterEach, beforeEach, expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import { importLimits } from '../../../src/control/managed/imports/limit-import.ts'
import { undoImport } from '../../../src/control/managed/imports/undo-import.ts'
import { LimitEditor } from '../../../src/control/managed/limit-editor.ts'
import { type EditedRollout, RolloutEditor } from '../../../src/control/rollouts/rollout-editor.ts'
import { Rollouts } from '../../../src/control/rollouts/rollouts.ts'
import { fileOf, lastOf, linesOf } from '../../support/limits/limit-imports.ts'
import { openStoredLimits, type StoredLimits } from '../../support/limits/stored-limits.ts'

const BY_OPS = { author: 'ops' }
const ACME = { rule: 'api', key: 'acme' }

let stored: StoredLimits
let editor: LimitEditor
beforeEach(async () => {
  stored = await openStoredLimits()
  editor = new LimitEditor(stored.limits)
})
afterEach(() => stored.close())

function importLines(...lines: readonly object[]) {
  return lastOf(importLimits(stored.limits, fileOf(linesOf(lines).join('')), BY_OPS))
}

/** Resolves when the next write has begun to wait for the disk. */
async function isWriting(): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve))
}

function limitsOf(id: string): unknown {
  return editor.get(id)?.limits
}

async function setAcme(rate: string): Promise<{ readonly id: string; readonly version: string }> {
  const result = await editor.set({ ...ACME, limits: [{ rate }] }, BY_OPS)
  if (result.type !== 'edited' || result.limit === undefined) throw new Error('not set')
  return result.limit
}

/** A change that must not replace any other version, as a request with `If-Match` makes it. */
function replaceAcme(version: string, rate: string) {
  const accepts = (current: string | undefined) => current === version
  return editor.set({ ...ACME, limits: [{ rate }] }, { ...BY_OPS, accepts })
}

test('a change of a known version does not overwrite an import that is being stored', async () => {
  const { id, version } = await setAcme('1/m')
  const importing = importLines({ ...ACME, limits: [{ rate: '2/m' }] })
  await isWriting()
  const change = await replaceAcme(version, '3/m')
  expect(await importing).toMatchObject({ stored: 1 })
  expect(change).toMatchObject({ type: 'refused', code: 'limit_changed' })
  expect(limitsOf(id)).toEqual([{ rate: '2/m' }])
})

test('undoing an import does not overwrite a change that is being stored', async () => {
  const { id } = await setAcme('1/m')
  const { import: name = '' } = await importLines({ ...ACME, limits: [{ rate: '2/m' }] })
  const change = replaceAcme(editor.get(id)?.version ?? '', '3/m')
  const undone = await lastOf(undoImport(stored.limits, name, BY_OPS))
  expect(await change).toMatchObject({ type: 'edited' })
  expect(limitsOf(id)).toEqual([{ rate: '3/m' }])
  expect(undone).toMatchObject({ stored: 0 })
})

test('a change without a condition is made after the import that came first', async () => {
  const { id } = await setAcme('1/m')
  const importing = importLines({ ...ACME, limits: [{ rate: '2/m' }] })
  await isWriting()
  expect((await setAcme('3/m')).id).toBe(id)
  await importing
  const rates = stored.store.history(id).map(({ write }) => /\d\/m/.exec(write.value ?? '')?.[0])
  expect(rates).toEqual(['3/m', '2/m', '1/m'])
})

test('promoting a rollout does not overwrite an import that is being stored', async () => {
  const { limits, cluster, store } = stored
  const log = pino({ level: 'silent' })
  const rollouts = new Rollouts({ limits, replica: cluster.node('n1' as NodeId).replica, log })
  await limits.useCanaries(rollouts)
  const rolloutEditor = new RolloutEditor(limits, rollouts)
  const started = await rolloutEditor.start({ rule: 'api', limits: [{ rate: '2/m' }] }, BY_OPS)
  const id = (started as EditedRollout).rollout?.id ?? ''
  const importing = importLines({ rule: 'api', limits: [{ rate: '3/m' }] })
  await isWriting()
  expect(await rolloutEditor.promote(id, BY_OPS)).toMatchObject({ code: 'rollout_ended' })
  await importing
  expect(store.get(limits.idOf({ kind: 'rule', name: 'api' }))?.value).toContain('3/m')
  expect(rolloutEditor.get(id)).toMatchObject({ state: 'aborted' })
  rollouts.stop()
})

test.each([
  ['an import', (line: object) => importLines(line)],
  ['a change', (line: object) => editor.set(line, BY_OPS)],
])('%s of the limits of a rule keeps a new key that is being stored', async (_, change) => {
  const uploads = { name: 'uploads', key: '{ip}', limits: [{ rate: '1/m' }] }
  await editor.set(uploads, BY_OPS)
  const changingKey = editor.set({ ...uploads, key: '{host}' }, BY_OPS)
  await change({ rule: 'uploads', limits: [{ rate: '2/m' }] })
  await changingKey
  const [rule] = [...stored.store.list()].map(({ value }) => JSON.parse(value ?? ''))
  expect(rule).toMatchObject({ name: 'uploads', key: '{host}', limits: [{ rate: '2/m' }] })
})

test('the answer to a change does not list another one that is not in force yet', async () => {
  await editor.set({ name: 'uploads', limits: [{ rate: '1/m' }] }, BY_OPS)
  let answer: ReturnType<LimitEditor['set']> | undefined
  stored.store.subscribe(() => {
    answer ??= editor.set({ rule: 'api', limits: [{ rate: '3/m' }] }, { ...BY_OPS, isDryRun: true })
  })
  await editor.set({ rule: 'uploads', limits: [{ rate: '2/m' }] }, BY_OPS)
  expect(await answer).toMatchObject({ changes: ['rule api: limits 5/m burst 5 -> 3/m burst 3'] })
})
