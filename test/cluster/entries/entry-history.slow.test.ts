import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { describe, expect, it } from 'vitest'
import { ReplacedWrites } from '../../../cluster/entries/entry-history.ts'
import { EntryVersions } from '../../../cluster/entries/entry-versions.ts'
import {
  ENTRY_HISTORY_LENGTH_MAX,
  ENTRY_HISTORY_MAX,
  ENTRY_VALUE_BYTES_MAX,
} from '../../../cluster/entries/resource-limits.ts'
import { entryId, entryWrite } from '../../support/core/entries.ts'

describe('the history of entries', () => {
  it('has the write that the last change has replaced, however many changes there were', () => {
    const versions = new EntryVersions()
    const old = entryWrite({ id: entryId(1), value: 'old', wallMs: 1 })
    versions.merge(old)
    for (let count = 0; count < ENTRY_HISTORY_MAX + 2; count++) {
      versions.merge(entryWrite({ id: entryId(2), value: `${count}`, wallMs: 100 + count }))
    }
    versions.merge(entryWrite({ id: entryId(1), value: 'new', wallMs: 1_000_000 }))
    expect(versions.historyOf(entryId(1)).map(({ write }) => write.value)).toEqual(['new', 'old'])
    expect(versions.merge(old)).toEqual({ type: 'known' })
    expect(versions.historyOf(entryId(2))).toHaveLength(ENTRY_HISTORY_MAX)
  })

  it('also gets late writes after it has removed one whose time was wrong', () => {
    const versions = new EntryVersions()
    const [early, nowMs] = [1_000_000, 50_000]
    versions.merge(entryWrite({ value: 'early', wallMs: early }), nowMs)
    for (let count = 1; count < ENTRY_HISTORY_MAX + 2; count++) {
      versions.merge(entryWrite({ value: `${count}`, wallMs: early + count }), nowMs)
    }
    versions.merge(entryWrite({ id: entryId(1), value: 'winner', wallMs: 200 }), nowMs)
    const late = entryWrite({ id: entryId(1), value: 'late', wallMs: 100 })
    expect(versions.merge(late, nowMs)).toEqual({ type: 'replaced' })
    expect(versions.historyStartMs).toBe(0)
  })

  it('frees the memory of the writes that it removes', async () => {
    const replaced = new ReplacedWrites()
    const add = (wallMs: number) => {
      const write = entryWrite({ value: 'x'.repeat(ENTRY_VALUE_BYTES_MAX), wallMs })
      replaced.add(write, wallMs)
      return new WeakRef(write)
    }
    const first = add(1)
    const count = ENTRY_HISTORY_LENGTH_MAX / ENTRY_VALUE_BYTES_MAX
    for (let wallMs = 2; wallMs <= count + 1; wallMs++) add(wallMs)
    setFlagsFromString('--expose-gc')
    await new Promise((resolve) => setTimeout(resolve))
    runInNewContext('gc')()
    expect(first.deref()).toBeUndefined()
  })
})
