import { mkdtemp, readdir, readFile, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pino } from 'pino'
import { expect, describe as group, onTestFinished, test, vi } from 'vitest'
import type { MemberState } from '../../../cluster/message.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { DataFile } from '../../../src/base/data-file.ts'
import { copyOf } from '../../../src/telemetry/timeline/copied-events.ts'
import { Timeline } from '../../../src/telemetry/timeline/timeline.ts'
import { describe } from '../../../src/telemetry/timeline/timeline-event.ts'
import { TimelineFile } from '../../../src/telemetry/timeline/timeline-file.ts'

const MINUTE_MS = 60_000

function observed(timeline = new Timeline()) {
  return {
    timeline,
    member(name: string, state: MemberState, atMs = 0, id = `id-${name}`) {
      timeline.onClusterEvent({ type: 'member', id: id as NodeId, name, state }, atMs)
    },
    missing: () => timeline.missing.map(({ name }) => name),
    texts: () => timeline.events.map(describe),
  }
}

group('failed members', () => {
  test('are missing until they return, also with a new id', () => {
    const { member, missing } = observed()
    for (const name of ['n1', 'n2', 'n3']) member(name, 'dead')
    expect(missing()).toEqual(['n1', 'n2', 'n3'])
    member('n1', 'active', 1)
    member('n2', 'active', 1, 'id-9')
    expect(missing()).toEqual(['n3'])
  })

  test('are no longer missing when an operator has forgotten them', () => {
    const { timeline, member, missing, texts } = observed()
    for (const name of ['n1', 'n2']) member(name, 'dead')
    timeline.forget('n1', 0)
    member('n1', 'left')
    expect(timeline.forget('n3', 0)).toBeUndefined()
    expect(timeline.forget('n2', 0)).toMatchObject({ id: 'id-n2' })
    expect(missing()).toEqual([])
    expect(texts().slice(2)).toEqual([
      'n1 has failed for good: an operator has removed it',
      'n2 has failed for good: an operator has removed it',
    ])
  })

  test('that have left behind a split are not blamed on an operator', () => {
    const { timeline, member, missing } = observed()
    member('n1', 'dead')
    member('n1', 'left')
    expect(missing()).toEqual([])
    expect(timeline.events.map(({ type }) => type)).toEqual(['failed', 'left'])
  })

  test('are gone with their counts, like those that have stopped', () => {
    const { timeline, member } = observed()
    member('n1', 'left', 1)
    member('n2', 'left', 5)
    member('n3', 'dead', 6)
    member('n4', 'dead', 6)
    member('n4', 'active', 7)
    expect(timeline.goneSince(5)).toEqual(['n2', 'n3'])
  })

  test('are at most a hundred', () => {
    const { member, missing } = observed()
    for (let index = 0; index < 150; index++) member(`n${index}`, 'dead')
    expect(missing()).toHaveLength(100)
    expect(missing().at(-1)).toBe('n149')
  })
})

test('a key that is refused again and again is an event, with its begin and end', () => {
  const { timeline } = observed()
  timeline.observe('refused', 'key once', 0)
  for (const minute of [0, 1, 2, 3]) timeline.observe('refused', 'key a', minute * MINUTE_MS)
  timeline.endPassed(8 * MINUTE_MS)
  expect(timeline.events).toMatchObject([{ type: 'refused', time: '1970-01-01T00:00:00.000Z' }])
  timeline.endPassed(9 * MINUTE_MS)
  expect(timeline.events.slice(1)).toMatchObject([
    { type: 'refused_ended', name: 'key a', time: '1970-01-01T00:03:00.000Z' },
  ])
})

test('a split is an event, however many keys are refused', () => {
  const { timeline } = observed()
  for (let number = 0; number < 300; number++) timeline.observe('refused', `key ${number}`, 0)
  for (const atMs of [0, 3_000]) timeline.observe('split', '', atMs)
  expect(timeline.events).toMatchObject([{ type: 'split' }])
})

test('many refused keys do not drive out other events', () => {
  const { timeline, member, texts } = observed()
  member('n1', 'dead')
  for (let number = 0; number < 3_000; number++) {
    timeline.add({ type: 'refused', name: `key ${number}` }, number)
  }
  expect(timeline.events).toHaveLength(1_001)
  expect(texts()[0]).toBe('n1 has failed')
})

group('the file of a timeline', () => {
  const log = pino({ level: 'silent' })
  const start = async (path: string, nowMs = 0) => {
    const { timeline, ...others } = observed()
    const file = new TimelineFile(path, timeline, log)
    await file.load(nowMs)
    return { timeline, file, ...others }
  }
  const folder = () => mkdtemp(join(tmpdir(), 'weir-timeline-'))

  test('keeps what has happened, and what still lasts', async () => {
    const path = join(await folder(), 'timeline.json')
    const first = await start(path)
    first.member('n1', 'dead')
    for (const atMs of [MINUTE_MS, MINUTE_MS + 3_000]) first.timeline.observe('split', '', atMs)
    await first.file.save()
    const next = await start(path, 2 * MINUTE_MS)
    expect(next.missing()).toEqual(['n1'])
    expect(next.timeline.lastsSinceMs('split', '')).toBe(MINUTE_MS)
    next.timeline.endPassed(3 * MINUTE_MS)
    expect(next.timeline.events.at(-1)).toMatchObject({ type: 'split_ended' })
  })

  test('keeps what other nodes have seen', async () => {
    const path = join(await folder(), 'timeline.json')
    const first = await start(path)
    const copy = copyOf({ time: new Date(0).toISOString(), type: 'failed', name: 'n2' }, 'n3')
    first.timeline.addCopies([copy], 0)
    await first.file.save()
    expect((await start(path)).timeline.copies).toEqual([copy])
  })

  test.each(['', '{', '{"format":9,"events":[]}', 'null'])(
    'is set aside if it has %j',
    async (text) => {
      const directory = await folder()
      const path = join(directory, 'timeline.json')
      await writeFile(path, text)
      expect((await start(path)).timeline.events).toEqual([])
      expect(await readdir(directory)).toEqual(['timeline.json.rejected'])
    },
  )

  test('is set aside if it cannot be opened', async () => {
    const directory = await folder()
    const path = join(directory, 'timeline.json')
    // Not even root can open a link to itself.
    await symlink(path, path)
    const { file, member } = await start(path)
    member('n1', 'dead')
    await file.save()
    expect(await readdir(directory)).toEqual(['timeline.json', 'timeline.json.rejected'])
  })

  test('is not replaced while it cannot be set aside', async () => {
    const path = join(await folder(), 'timeline.json')
    await writeFile(path, '{"format":9}')
    const rename = vi.spyOn(DataFile.prototype, 'setAside').mockRejectedValue(new Error('EPERM'))
    onTestFinished(() => rename.mockRestore())
    const { file, member } = await start(path)
    member('n1', 'dead')
    await file.save()
    expect(await readFile(path, 'utf8')).toBe('{"format":9}')
    rename.mockRestore()
    await file.save()
    expect(await readFile(`${path}.rejected`, 'utf8')).toBe('{"format":9}')
  })

  test('is written again after an error', async () => {
    const directory = await folder()
    const { file, member } = await start(join(directory, 'later', 'timeline.json'))
    member('n1', 'dead')
    await expect(file.save()).resolves.toBeUndefined()
    const other = await start(join(directory, 'timeline.json'))
    other.member('n1', 'dead')
    await other.file.save()
    expect(await readFile(join(directory, 'timeline.json'), 'utf8')).toContain('failed')
  })
})
