import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { repository } from './planted-tree.ts'
import { filesUnder } from './repository-files.ts'
import {
  deadFiles,
  forbiddenWords,
  longFiles,
  mapMistakes,
  type TreeFile,
  unseededTests,
  vagueNames,
} from './tidy-rules.ts'

const ENTRIES = [
  'src/index.ts',
  'src/sdk/client/index.ts',
  'src/sdk/middleware/fastify.ts',
  'src/sdk/middleware/express.ts',
  'src/cli/main.ts',
  'sim/command/main.ts',
  'ui/main.ts',
]

const files = filesUnder('')
const file = (path: string, text = ''): TreeFile => ({ path, text })

describe('the repository', () => {
  test('has files to look at', () => expect(files.length).toBeGreaterThan(50))

  test('has no long file', () => expect(longFiles(files)).toEqual([]))

  test('has no vague name', () => expect(vagueNames(files)).toEqual([]))

  test('has no mark of unfinished work and no trace of a machine', () => {
    expect(forbiddenWords(files)).toEqual([])
  })

  test('has no test without a fixed seed', () => expect(unseededTests(files)).toEqual([]))

  test('has no dead file', () => {
    expect(deadFiles(files, ['src', 'crdt', 'cluster', 'sim', 'ui'], ENTRIES)).toEqual([])
  })

  test('has the folders that CONTRIBUTING.md lists', () => {
    const page = readFileSync(join(repository, 'CONTRIBUTING.md'), 'utf8')
    const [, section = ''] = /^## Folders$(.*?)^## /ms.exec(page) ?? []
    expect(mapMistakes(section, files)).toEqual([])
  })
})

describe('a planted violation is seen', () => {
  test('a long file', () => {
    const long = [file('src/long.ts', 'x\n'.repeat(601)), file('src/short.ts', 'x\n'.repeat(600))]
    expect(longFiles(long)).toEqual([expect.stringContaining('src/long.ts: 601 lines')])
  })

  test.each(['src/utils/x.ts', 'cluster/helpers.ts', 'src/common.test.ts', 'src/x/types.ts'])(
    'the name %s',
    (path) => expect(vagueNames([file(path)])).toHaveLength(1),
  )

  test('but not a name that only begins like a vague one', () => {
    expect(vagueNames([file('src/utilisation.ts'), file('src/service-level.ts')])).toEqual([])
  })

  test.each([
    ['a note to oneself', `// ${'TO'}${'DO'}: later`],
    ['a machine path', `read('${'/ho'}me/someone/x')`],
    ['a registry host', `"https://${'registry.npm'}js.org/x"`],
  ])('%s', (_, text) => expect(forbiddenWords([file('src/x.ts', text)])).toHaveLength(1))

  test.each(['pick(Math.random)', 'const FIRST_SEED = Date.now() % 9', 'seededRandom(Date.now())'])(
    'a test with %s',
    (text) => expect(unseededTests([file('test/x.test.ts', text)])).toHaveLength(1),
  )

  test('a file that only dead files import', () => {
    const tree = [
      file('src/index.ts', "export { a } from './a.ts'\nconst lazy = () => import('./lazy.ts')"),
      file('src/a.ts'),
      file('src/lazy.ts'),
      file('src/tested.ts'),
      file('src/dead.ts', "import { b } from './dead-too.ts'"),
      file('src/dead-too.ts'),
      file('src/shape.d.ts'),
      file('test/tested.test.ts', "import { tested } from '../src/tested.ts'"),
    ]
    expect(deadFiles(tree, ['src'], ['src/index.ts'])).toEqual([
      expect.stringContaining('src/dead.ts'),
      expect.stringContaining('src/dead-too.ts'),
    ])
  })

  test('a table that shows a folder which is gone, or forgets one', () => {
    const tree = [
      file('src/protocols/http/x.ts'),
      file('crdt/x.ts'),
      file('.ci/run'),
      file('LICENSE'),
    ]
    const head = '# Weir\n\n| folder | what it is |\n|---|---|\n'
    const complete = `${head}| \`src/\` \`crdt/\` | the code |\n| \`src/protocols/http/\` | a server |\n`
    expect(mapMistakes(complete, tree)).toEqual([])
    expect(mapMistakes(`${complete}| \`sim/\` | x |\n`, tree)).toEqual(['sim/: not there'])
    expect(mapMistakes(`${head}| \`src/\` | in \`crdt/\` too |\n`, tree)).toEqual([
      'crdt/: not in CONTRIBUTING.md',
    ])
    expect(mapMistakes('# Weir\n', tree)).toEqual(['CONTRIBUTING.md: no table of folders'])
  })
})
