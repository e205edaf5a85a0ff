import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { replaceSection } from '../../sim/command/output/markdown-section.ts'
import { NONE } from '../../src/base/options/option-text.ts'
import { EXIT_CODES } from '../../src/base/terminal/exit-code.ts'
import { COMMAND_NOTES } from '../../src/cli/command-notes.ts'
import { COMMANDS } from '../../src/cli/command-table.ts'
import { describeDefault, OPTION_NAMES } from '../../src/compose/options/option-table.ts'
import { UNIT_MS } from '../../src/rules/values/duration.ts'

const UPDATE = 'The table is out of date. Run `npm run surface`.'

function pathOf(page: string): string {
  return join(import.meta.dirname, '../../docs/reference', page)
}

function page(name: string): string {
  return readFileSync(pathOf(name), 'utf8')
}

/** The cells of the table with this heading, without code marks. */
function table(text: string, heading: readonly string[]): string[][] {
  const rows = text.split('\n').map(cellsOf)
  const start = rows.findIndex((cells) => cells.join() === heading.join())
  expect(start).toBeGreaterThan(0)
  const end = rows.findIndex((cells, index) => index > start && cells.length === 0)
  return rows.slice(start + 2, end)
}

function cellsOf(line: string): string[] {
  const cells = line.split('|').slice(1, -1)
  return cells.map((cell) => cell.trim().replaceAll('`', ''))
}

describe('the reference of options', () => {
  const text = page('options.md')

  it('lists every default', async () => {
    const rows = OPTION_NAMES.filter((name) => describeDefault(name) !== NONE).map((name) => {
      const fallback = describeDefault(name)
      return `| \`${name}\` | ${fallback.includes(' ') ? fallback : `\`${fallback}\``} |`
    })
    const head = ['| option | default |', '| --- | --- |']
    const updated = replaceSection(text, 'options', [...head, ...rows])
    await expect(updated, UPDATE).toMatchFileSnapshot(pathOf('options.md'))
  })

  it('explains every option once', () => {
    const explained = [...text.matchAll(/\*\*`(\w+)`\*\*/g)].map(([, name]) => name)
    expect(explained.sort()).toEqual([...OPTION_NAMES].sort())
  })
})

describe('the reference of the command line', () => {
  const text = page('cli.md')

  it('lists every exit code', () => {
    const documented = table(text, ['code', 'name', 'meaning']).map(([code, name]) => [
      name,
      Number(code),
    ])
    expect(documented).toEqual(Object.entries(EXIT_CODES))
  })

  it('has sections and help notes only for commands that exist', () => {
    const described = [
      ...(text.match(/(?<=^## weir )[a-z ]+/gm) ?? []),
      ...Object.keys(COMMAND_NOTES),
    ]
    expect(described.filter((words) => !(words in COMMANDS))).toEqual([])
  })

  it('lists every log event of weir serve', () => {
    const surface = new URL('../compatibility/surface/log-events.txt', import.meta.url)
    const logged = readFileSync(surface, 'utf8').match(/^\w+/gm) ?? []
    const documented = table(text, ['event', 'meaning']).flatMap(([events = '']) =>
      events.split(', '),
    )
    expect(documented.sort()).toEqual([...new Set(logged)])
  })
})

describe('the reference of rules', () => {
  it('lists every time unit', () => {
    for (const unit of Object.keys(UNIT_MS)) expect(page('rules.md')).toContain(`\`${unit}\``)
  })
})
