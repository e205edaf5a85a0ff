import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { replaceSection } from '../../sim/command/output/markdown-section.ts'
import { flagName, variableName } from '../../src/base/options/option-text.ts'
import { EXIT_CODES } from '../../src/base/terminal/exit-code.ts'
import { COMMANDS } from '../../src/cli/command-table.ts'
import { describeDefault, OPTION_NAMES } from '../../src/cli/server/options.ts'
import { UNIT_MS } from '../../src/rules/values/duration.ts'

const UPDATE = 'The table is out of date. Run `npm run surface`.'

/** The pages that explain commands. */
const PAGES: ReadonlyMap<string, string> = new Map([
  ['ratelimit', '../applications/envoy.md#in-place-of-envoyproxyratelimit'],
  ['compare', '../tasks/migration.md'],
  ['rollout', '../tasks/managed-limits.md#try-new-limits-on-some-keys'],
  ['rules check', 'errors.md#files-and-options'],
  ['rules test', 'rules.md#testing-rules'],
  ['rules replay', '../tasks/migration.md#before-the-trial'],
  ['rules convert', 'integrations/envoy.md#rules-files'],
  ['sim', '../internals/simulator.md'],
])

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

  it('lists every option with its flag, variable and default', async () => {
    const rows = OPTION_NAMES.map((name) => {
      const fallback = describeDefault(name)
      const cells = [name, flagName(name), variableName(name)].map((cell) => `\`${cell}\``)
      return `| ${cells.join(' | ')} | ${fallback.includes(' ') ? fallback : `\`${fallback}\``} |`
    })
    const head = ['| property | flag | variable | default |', '| --- | --- | --- | --- |']
    const updated = replaceSection(text, 'options', [...head, ...rows])
    await expect(updated, UPDATE).toMatchFileSnapshot(pathOf('options.md'))
  })

  it('explains every option once', () => {
    const explained = [...text.matchAll(/^\*\*`(\w+)`\*\*/gm)].map(([, name]) => name)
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

  it('lists the commands', async () => {
    // This table leaves out the commands of these groups.
    const listed = Object.entries(COMMANDS).filter(([name]) => {
      return !/^(limits|rollout|cluster|keyring) /.test(name)
    })
    const rows = listed.map(([name, { description }]) => {
      const page = PAGES.get(name)
      const command = page === undefined ? `\`weir ${name}\`` : `[\`weir ${name}\`](${page})`
      return `| ${command} | ${description} |`
    })
    const updated = replaceSection(text, 'commands', [
      '| command | does |',
      '| --- | --- |',
      ...rows,
    ])
    await expect(updated, UPDATE).toMatchFileSnapshot(pathOf('cli.md'))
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
