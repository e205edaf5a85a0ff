import { beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { readRepositoryFile } from '../deploy/read-file.ts'
import { unnamedChanges } from './changelog-names.ts'
import { changesOf } from './facts.ts'
import { LAST_RELEASE, releasedList } from './samples.ts'
import { LISTS, MISSING_TOOLS } from './surface/lists.ts'

// `surface/` lists the current public surface, so that reviews show each change. `released/` has the
// lists of the last release.

describe.each(Object.entries(LISTS))('the public surface: %s', (name, list) => {
  const missingTool = MISSING_TOOLS[name]
  let lines: readonly string[] = []
  beforeAll(async () => {
    if (missingTool === undefined) lines = await list()
  })
  beforeEach(({ skip }) => skip(missingTool !== undefined, missingTool))

  test('is as committed', async () => {
    const file = `test/compatibility/surface/${name}.txt`
    const advice = `${file} is out of date. Run \`npm run surface\` and commit what changes.`
    await expect(`${lines.join('\n')}\n`, advice).toMatchFileSnapshot(`surface/${name}.txt`)
  })

  test(`has everything that ${LAST_RELEASE} has, except what the changelog names`, () => {
    const changes = changesOf(name, releasedList(name), lines)
    const unnamed = unnamedChanges(changes, readRepositoryFile('CHANGELOG.md'))
    expect(unnamed.length, unnamed.join('\n')).toBe(0)
  })
})

test('a removal from the library has the name of the outermost part that is gone', () => {
  const library = (...lines: string[]) => [
    'export weir Client: interface',
    'export weir Node: interface',
    'export weir open: function',
    'export weir start: function',
    ...lines,
  ]
  const released = library(
    'export weir Later: interface',
    'export weir/client Client: interface',
    'export weir/client open: function',
    'export weir/crdt Clock: interface',
    'export weir/crdt Later: interface',
    '',
    'interface Book { rules: { name: string }[]; size(): number }',
    "interface Client { key: string; mode: 'open' | 'closed' | 'half_open'; book: Book }",
    'interface Clock { now(): number }',
    'interface Later { all(): void }',
    'interface Node { book: Book; name: string }',
    'function open(): Later;',
    'function start(): { name: string; stop(): void };',
  )
  const current = library(
    'export weir/client open: function',
    '',
    "interface Client { key: number; mode: 'open'; book: { rules: { name: string }[] } }",
    'interface Node { name: string }',
    'function open(): Client;',
    'function start(): Node;',
  )
  const changes = changesOf('library', released, current)
  expect(changes.map(({ name, isRemoved }) => (isRemoved ? name : `~${name}`)).sort()).toEqual([
    'Client of weir/client',
    'Later',
    'Node.book',
    'book.size',
    'half_open',
    'mode: closed',
    'start.stop',
    'weir/crdt',
    '~Client.key',
  ])
})
