import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { missingFacts } from './facts.ts'
import { clientProgram, type Program, Programs, releasedTypesProgram } from './released-programs.ts'
import { RELEASES, releasesSince } from './samples.ts'
import { LISTS, MISSING_TOOLS } from './surface/lists.ts'

// `surface/` lists the current public surface, so that reviews show each change. `released/` lists
// the surface of each release. These lists do not change, and later versions keep everything in
// them.

const released = join(import.meta.dirname, 'released')

describe.each(Object.entries(LISTS))('the public surface: %s', (name, list) => {
  const missingTool = MISSING_TOOLS[name]
  const releases = name === 'go' || name === 'python' ? releasesSince('0.4.0') : RELEASES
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

  test.each(releases)('has everything that %s has', (version) => {
    const before = readFileSync(join(released, version, `${name}.txt`), 'utf8').trimEnd()
    const missing = missingFacts(name, before.split('\n'), lines)
    expect(missing, `Programs written for ${version} can depend on this`).toEqual([])
  })
})

/**
 * Releases 0.2.0 and 0.3.0 made these methods of `Client` required. That cannot be taken back: programs
 * of those releases call them. Further methods belong to a subtype that `createClient` returns.
 */
const ADDED_TO_CLIENT: Readonly<Record<string, readonly string[]>> = {
  '0.1.0': ['penalty', 'refund', 'report', 'reserve', 'settle', 'slot'],
  '0.2.0': ['report', 'slot'],
}

/** The same for `WeirNode`. Further methods belong to a subtype that `createNode` returns. */
const ADDED_TO_NODE: Readonly<Record<string, readonly string[]>> = {
  '0.1.0': ['drain', 'listenRedis', 'listenRls', 'report'],
  '0.2.0': ['report'],
}

/** A program in which `type` of the release stands for the present one, apart from `members`. */
function implementing(type: string, members: readonly string[] = []): string {
  const omitted = members.map((name) => `'${name}'`).join(' | ') || 'never'
  return `export const as${type} = (own: Released.${type}): Omit<${type}, ${omitted}> => own\n`
}

const programs = new Programs()
const libraryOf = (version: string) => readFileSync(join(released, version, 'library.txt'), 'utf8')

function testProgram(name: string, program: Program, expected: readonly unknown[] = []): void {
  const errors = programs.add(program)
  test(name, () => expect(errors()).toEqual(expected))
}

describe.each(RELEASES)('a program of release %s', (version) => {
  const library = libraryOf(version)
  testProgram(
    'can call the methods of its `Client`, and give its own implementation to the middleware',
    clientProgram(
      library,
      `export const called: ReleasedClient = createClient({ url: '', onFailure: 'open' })
      export const declared = (client: Client): ReleasedClient => client
      export const forExpress: express.RateLimitOptions<never, never> = { client: own, rule: 'api' }
      export const forFastify: fastify.RateLimitOptions = { client: own }`,
    ),
  )

  const added = (ADDED_TO_CLIENT[version] ?? []).map((name) => `'${name}'`).join(' | ')
  testProgram(
    'can implement `Client` without any method that was added after 0.3.0',
    clientProgram(library, `export const implemented: Omit<Client, ${added || 'never'}> = own`),
  )

  const subtypes = [
    ...(releasesSince('0.4.0').includes(version) ? ['Joint'] : []),
    ...(releasesSince('0.5.0').includes(version) ? ['Usage'] : []),
  ]
  // `book` has a class with private fields, so a program can only pass on that of a real node.
  const implementations = [
    implementing('Client', ADDED_TO_CLIENT[version]),
    implementing('WeirNode', [...(ADDED_TO_NODE[version] ?? []), 'book']),
    ...subtypes.map(
      (kind) => implementing(`${kind}Client`) + implementing(`${kind}Node`, ['book']),
    ),
  ]
  testProgram(
    'can implement its clients and nodes, and return the values of its release',
    releasedTypesProgram(library, implementations.join('')),
  )
})

describe('a program does not compile if it lacks', () => {
  const library = libraryOf('0.2.0')
  testProgram(
    'a method of `Client`',
    clientProgram(library, 'export const implemented: Client = own'),
    [expect.stringContaining('slot, report')],
  )
  testProgram(
    'a method of `WeirNode`',
    releasedTypesProgram(library, implementing('WeirNode', ['book'])),
    [expect.stringContaining("'report'")],
  )
  const withoutLag = library.replace('  readonly lagMs: number;\n', '')
  testProgram(
    'a field of a result',
    releasedTypesProgram(withoutLag, implementing('WeirNode', ['book', 'report'])),
    [expect.any(String)],
  )
})
