import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { missingFacts } from './facts.ts'
import { clientProgramErrors, releasedTypesErrors } from './released-programs.ts'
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

describe.each(RELEASES)('a program for the `Client` of %s', (version) => {
  const library = readFileSync(join(released, version, 'library.txt'), 'utf8')

  test('can call its methods, and give its own implementation to the middleware', () => {
    const program = `
      export const called: ReleasedClient = createClient({ url: '', onFailure: 'open' })
      export const declared = (client: Client): ReleasedClient => client
      export const forExpress: express.RateLimitOptions<never, never> = { client: own, rule: 'api' }
      export const forFastify: fastify.RateLimitOptions = { client: own }`
    expect(clientProgramErrors(library, program)).toEqual([])
  })

  test('can implement it without any method that was added after 0.3.0', () => {
    const added = (ADDED_TO_CLIENT[version] ?? []).map((name) => `'${name}'`).join(' | ')
    const program = `export const implemented: Omit<Client, ${added || 'never'}> = own`
    expect(clientProgramErrors(library, program)).toEqual([])
  })
})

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

test.each(RELEASES)(
  'a `Client` and a `WeirNode` that return the values of %s still compile',
  (version) => {
    const library = readFileSync(join(released, version, 'library.txt'), 'utf8')
    // `book` has a class with private fields, so a program can only pass on that of a real node.
    const program =
      implementing('Client', ADDED_TO_CLIENT[version]) +
      implementing('WeirNode', [...(ADDED_TO_NODE[version] ?? []), 'book'])
    expect(releasedTypesErrors(library, program)).toEqual([])
  },
)

test.each(releasesSince('0.4.0'))(
  'a `JointClient` and a `JointNode` of %s still compile',
  (version) => {
    const library = readFileSync(join(released, version, 'library.txt'), 'utf8')
    const program = implementing('JointClient') + implementing('JointNode', ['book'])
    expect(releasedTypesErrors(library, program)).toEqual([])
  },
)

test.each(releasesSince('0.5.0'))(
  'a `UsageClient` and a `UsageNode` of %s still compile',
  (version) => {
    const library = readFileSync(join(released, version, 'library.txt'), 'utf8')
    const program = implementing('UsageClient') + implementing('UsageNode', ['book'])
    expect(releasedTypesErrors(library, program)).toEqual([])
  },
)

test('a program that lacks a method of `WeirNode`, or a field of a result, does not compile', () => {
  const library = readFileSync(join(released, '0.2.0/library.txt'), 'utf8')
  expect(releasedTypesErrors(library, implementing('WeirNode', ['book']))).toEqual([
    expect.stringContaining("'report'"),
  ])
  const withoutLag = library.replace('  readonly lagMs: number;\n', '')
  expect(
    releasedTypesErrors(withoutLag, implementing('WeirNode', ['book', 'report'])),
  ).toHaveLength(1)
})

test('a program that lacks a method of `Client` does not compile', () => {
  const library = readFileSync(join(released, '0.2.0/library.txt'), 'utf8')
  expect(clientProgramErrors(library, 'export const implemented: Client = own')).toEqual([
    expect.stringContaining('slot, report'),
  ])
})
