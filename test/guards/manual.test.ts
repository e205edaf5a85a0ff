import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { untestedExamples } from './example-rules.ts'
import {
  brokenLinks,
  exceededBudgets,
  misplacedSubjects,
  staleVersions,
  unlistedPages,
} from './manual-rules.ts'
import { repository } from './planted-tree.ts'
import { filesUnder } from './repository-files.ts'
import type { TreeFile } from './tidy-rules.ts'

const page = (path: string, text = ''): TreeFile => ({ path, text })

describe('the Markdown files', () => {
  const files = filesUnder('')
  const pages = files.filter(({ path }) => path.endsWith('.md'))

  test('are found', () => expect(pages.length).toBeGreaterThan(50))

  test('link only to files and headings that exist', () => {
    expect(brokenLinks(pages, (path) => existsSync(join(repository, path)))).toEqual([])
  })

  test('of the manual are all in its index', () => expect(unlistedPages(pages)).toEqual([]))

  test('stay within their words', () => expect(exceededBudgets(pages)).toEqual([]))

  test('of the manual leave internals and former releases to their own pages', () => {
    const former = readdirSync(join(repository, 'test/compatibility/released'))
    expect(misplacedSubjects(pages, former)).toEqual([])
  })

  const { version } = JSON.parse(readFileSync(join(repository, 'package.json'), 'utf8'))

  test('name only files and images of this version', () => {
    expect(staleVersions(pages, version)).toEqual([])
  })

  test('have a changelog that begins with this version, and dates all earlier ones', () => {
    const changelog = pages.find(({ path }) => path === 'CHANGELOG.md')?.text ?? ''
    const [first, ...earlier] = changelog.match(/(?<=^## ).*/gm) ?? []
    expect(first?.split(' ')[0]).toBe(version)
    expect(earlier.filter((it) => !/^[\d.]+ - \d{4}-\d\d-\d\d$/.test(it))).toEqual([])
  })

  test('of the guides have only examples that a test reads', () => {
    const tests = files.filter(({ path }) => /^test\/(?!guards\/).*\.ts$/.test(path))
    const read = (path: string) => readFileSync(join(repository, path), 'utf8')
    expect(untestedExamples(pages, tests, read)).toEqual([])
  })
})

describe('a planted violation is seen', () => {
  const target = page('docs/b.md', '# B\n## `POST /v1/check`, again\n## B\n```sh\n# comment\n```\n')
  const complaints = (text: string) => {
    const tree = [page('docs/start/a.md', `# A\n${text}`), target]
    return brokenLinks(tree, (path) => tree.some((it) => it.path === path))
  }

  test.each([
    ['a missing file', '[x](b.md)', 'b.md: there is no docs/start/b.md'],
    ['a missing image', '![x](x.svg)', 'x.svg: there is no docs/start/x.svg'],
    ['a missing reference', '[x]: c.md', 'c.md: there is no docs/start/c.md'],
    ['a missing heading', '[`x`](../b.md#c)', '../b.md#c: docs/b.md has no such heading'],
    ['a heading of another page', '[x](#b)', '#b: docs/start/a.md has no such heading'],
    ['a comment', '[x](../b.md#comment)', '../b.md#comment: docs/b.md has no such heading'],
  ])('a link to %s', (_, text, complaint) => {
    expect(complaints(text)).toEqual([`docs/start/a.md:2 ${complaint}`])
  })

  test.each([
    '[x](#a) [x](../b.md#post-v1check-again) [x](../b.md#b-1)',
    '[x](https://example.com/a#b)',
    '`list[0](x)`\n```js\nlist[0](x)\n```',
  ])('but not %j', (text) => expect(complaints(text)).toEqual([]))

  test('a file or an image of another version', () => {
    const pages = [page('a.md', 'weir-1.2.3.tgz, weir:1.2.4, weir-1.3.0-image.tar, release 1.2.3')]
    expect(staleVersions(pages, '1.3.0')).toEqual([
      'a.md: weir-1.2.3, but package.json has 1.3.0',
      'a.md: weir:1.2.4, but package.json has 1.3.0',
    ])
  })

  test('a page that the index lacks', () => {
    const tree = [
      page('docs/README.md', '[a](start/a.md#x) [all](start)'),
      page('docs/start/a.md', '[b](b.md)'),
      page('docs/start/b.md'),
      page('docs/internals/decisions/0001-x.md'),
      page('bench/README.md'),
    ]
    expect(unlistedPages(tree)).toEqual(['docs/start/b.md: add it to docs/README.md'])
  })

  test.each([
    ['', ['docs/a.md:1', 'docs/a.md:4']],
    ["examplesOf('docs/a.md', 'sh')", []],
    ["examplesOf('docs/a.md', 'js')", ['docs/a.md:1', 'docs/a.md:4']],
    ["const page = 'b.md'; const page = 'docs/a.md'; example(page, 'sh', 'one')", ['docs/a.md:4']],
    ["example('docs/a.md', 'sh')", ['test/a.ts']],
    ["testApplication({\n  source: 'two.sh' })", ['docs/a.md:1']],
  ])('examples, if the only test is %j', (source, places) => {
    const blocks = '```sh\none\n```\n```sh\ntwo\n```\n'
    const pages = [page('docs/a.md', blocks), page('docs/reference/a.md', blocks)]
    const complaints = untestedExamples(pages, [page('test/a.ts', source)], () => 'two\n')
    expect(complaints.map((it) => it.split(': ')[0])).toEqual(places)
  })

  test('a link to the internals, and a former release', () => {
    const tree = [
      page('docs/a.md', '[x](internals/b.md)\nSince 0.1.0.\n10.0.1.0'),
      page('docs/operation/upgrade.md', '0.1.0'),
    ]
    const places = misplacedSubjects(tree, ['0.1.0']).map((it) => it.split(': ')[0])
    expect(places).toEqual(['docs/a.md:1', 'docs/a.md:2'])
  })

  test('one word too many, but not in the internals', () => {
    const tree = (readmeWords: number, guideWords: number) => [
      page('README.md', 'word '.repeat(readmeWords)),
      page('docs/tasks/a.md', 'word\n'.repeat(guideWords)),
      page('docs/reference/a.md', 'word'),
      page('docs/internals/a.md', 'word'),
      page('CHANGELOG.md', 'word'),
    ]
    expect(exceededBudgets(tree(950, 39_049))).toEqual([])
    expect(exceededBudgets(tree(951, 0))).toEqual([expect.stringContaining('README.md: 951 words')])
    expect(exceededBudgets(tree(950, 39_050))).toEqual([
      expect.stringContaining('the manual: 40001 words'),
    ])
  })
})
