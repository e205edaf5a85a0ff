import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { root } from '../../../bench/harness/weir-process.ts'
import { currentRelease } from '../../../src/base/release.ts'
import { readRepositoryFile } from '../../deploy/read-file.ts'
import { RealCluster } from '../../support/processes/real-cluster.ts'
import { commitMissing, PREVIOUS_RELEASE, releasedFile, releasedPaths } from './released-build.ts'
import { Bench, RULES } from './released-manual/bench.ts'
import { type Block, blocksOf, gapsOf, isInGuides, selects } from './released-manual/coverage.ts'
import { EXAMPLES } from './released-manual/examples.ts'

// A program that follows the previous manual keeps working. The tests of the present guides run each example that is
// still there. This file makes sure that `EXAMPLES` has all others, and runs them.

function blocksOfManual(paths: readonly string[], read: (path: string) => string): Block[] {
  const pages = paths.filter((path) => /^(?!docs\/internals\/).*\.md$/.test(path))
  return blocksOf(pages.map((path) => ({ path, text: read(path) })))
}

const docs = readdirSync(join(root, 'docs'), { recursive: true }).map((path) => `docs/${path}`)
const present = blocksOfManual(['README.md', ...docs], readRepositoryFile)

describe(`the manual of release ${PREVIOUS_RELEASE}:`, () => {
  const missing = commitMissing(PREVIOUS_RELEASE)
  const cluster = new RealCluster()
  let released: readonly Block[] = []
  beforeAll(async () => {
    if (missing !== undefined) return
    // An upgrading user names the new files and images.
    released = blocksOfManual(releasedPaths(PREVIOUS_RELEASE, 'README.md', 'docs'), (path) =>
      releasedFile(PREVIOUS_RELEASE, path).replaceAll(PREVIOUS_RELEASE, currentRelease()),
    )
    await cluster.startNodes(1, RULES)
  })
  beforeEach(({ skip }) => skip(missing !== undefined, missing))
  afterAll(() => cluster.stop())

  test('each example is in the present guides, or listed', () => {
    const unchanged = released.filter(({ code }) => isInGuides(code, present)).length
    console.log(`${released.length} examples, of which ${unchanged} are in the present guides`)
    expect(unchanged).toBeGreaterThan(100)
    expect(gapsOf(EXAMPLES, released, present, readRepositoryFile('CHANGELOG.md'))).toEqual([])
    const readers = EXAMPLES.flatMap((entry) => ('readBy' in entry ? entry.readBy : []))
    expect(readers.filter((path) => !existsSync(join(root, path)))).toEqual([])
  })

  test.for(EXAMPLES.filter((entry) => 'run' in entry))('$page, $text works', async (entry) => {
    const { code } = released.find((block) => selects(entry, block)) as Block
    const run = (text: string) => entry.run(text, new Bench(cluster.named('n1'), released))
    const { step } = entry
    if (step === undefined) return await run(code)
    await expect(run(code), 'it does not need its step').rejects.toThrow(step.failure)
    const edited = code.replace(step.from, () => step.to)
    if (!isInGuides(edited, present)) await run(edited)
  })
})

describe('the list of examples', () => {
  const manual = (path: string, ...codes: string[]) =>
    blocksOf([{ path, text: codes.map((code) => `\`\`\`sh\n${code}\n\`\`\`\n`).join('') }])
  const [guide, reference] = ['docs/a.md', 'docs/reference/a.md']
  const run = async () => undefined
  const step = { changelog: 'Write `new`', from: 'old', to: 'new', failure: /old/ }
  const changelog = '## 2.0.0\n- Write\n  `new`.\n## 1.0.0\n- Write `old`.\n'

  test.for<[string, string, string[], object | undefined, RegExp[]]>([
    ['needs no example that a guide still has', guide, ['old'], undefined, []],
    ['needs one that has changed', guide, ['new'], undefined, [/a.md:1 .* add it/]],
    ['needs one that has vanished', guide, [], undefined, [/add it/]],
    ['needs one of the reference', reference, ['old'], undefined, [/add it/]],
    ['can run an example', guide, [], { run }, []],
    ['runs none twice', guide, ['old'], { run }, [/remove it/]],
    ['has no unknown example', guide, ['old'], { run, text: 'other' }, [/no such block/]],
    ['can leave the reference to a test', reference, ['old'], { readBy: 'a' }, []],
    ['cannot do so after a change', reference, ['new'], { readBy: 'a' }, [/has changed/]],
    ['can apply a step of the changelog', guide, ['new'], { run, step }, []],
    [
      'applies no step of an earlier release',
      guide,
      ['new'],
      { run, step: { ...step, changelog: 'Write `old`' } },
      [/does not say/],
    ],
  ])('%s', ([, page, codes, entry, gaps]) => {
    const list = entry === undefined ? [] : [{ page, language: 'sh', text: 'old', ...entry }]
    const found = gapsOf(list as never, manual(page, 'old'), manual(page, ...codes), changelog)
    expect(found).toEqual(gaps.map((gap) => expect.stringMatching(gap)))
  })
})
