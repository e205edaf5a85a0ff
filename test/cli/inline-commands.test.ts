import { expect, test } from 'vitest'
import { flagName } from '../../src/base/options/option-text.ts'
import { COMMANDS } from '../../src/cli/command-table.ts'
import { OPTION_NAMES } from '../../src/compose/options/option-table.ts'
import { filesUnder } from '../guards/repository-files.ts'
import { inlineCodeOf } from '../support/manual/page-examples.ts'

/** The words of a line that `weir` does not know. A line may name only a group of commands. */
function unknownWords(line: string): string[] {
  const names = Object.keys(COMMANDS)
  const name = names
    .filter((it) => `${line} `.startsWith(`${it} `))
    .sort()
    .at(-1)
  if (name === undefined) return names.some((it) => it.startsWith(`${line} `)) ? [] : [line]
  const { options = [], parameters = [], usage } = COMMANDS[name] ?? {}
  // Such a command reads its flags by itself.
  if (usage !== undefined) return []
  if (parameters.length === 0 && /^ \w/.test(line.slice(name.length))) return [line]
  const known = ['--help', ...options.map(({ long }) => long)]
  if (name === 'serve') known.push(...OPTION_NAMES.map(flagName))
  return line.split(' ').filter((word) => word.startsWith('--') && !known.includes(word))
}

test('the commands within the sentences and tables of the guides exist, with their flags', () => {
  const guides = filesUnder('docs')
    .map(({ path }) => path)
    .filter((path) => /^docs\/(?!reference\/|internals\/).*\.md$/.test(path))
  const lines = ['README.md', ...guides]
    .flatMap(inlineCodeOf)
    .flatMap((code) => /^(?:npx )?weir (.+)/.exec(code)?.[1] ?? [])
  expect(lines).toContain('top --used')
  expect(lines.filter((line) => unknownWords(line).length > 0)).toEqual([])
})

test('an unknown command or flag is seen', () => {
  expect(['doctor --redy', 'limits erase'].flatMap(unknownWords)).toEqual([
    '--redy',
    'limits erase',
  ])
})
