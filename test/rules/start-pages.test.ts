import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { outputOf } from '../cli/command-output.ts'
import { examplesOf } from '../support/manual/page-examples.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'

// The limits and rules files on the pages that a new user reads first.

const { write } = temporaryFolder()
const concepts = readFileSync(new URL('../../docs/start/concepts.md', import.meta.url), 'utf8')
const rows = Array.from(concepts.matchAll(/\| `(\{.*\})` \| (\d+) \|$/gm), ([, limit, passed]) => ({
  limit,
  passed: Number(passed),
}))

test('the table of algorithms has its rows', () => expect(rows).toHaveLength(7))

test.each(rows)('$limit lets $passed requests of the example pass', async ({ limit, passed }) => {
  const rules = write('rules.yaml', `version: 1\nrules: [{ name: a, limits: [${limit}] }]\n`)
  // Each request expects a refusal, so the command counts those that pass.
  const requests = Array.from({ length: 60 }, (_, index) => ({
    at: `${index}s`,
    rule: 'a',
    key: 'k',
    expect: 'deny',
  }))
  const file = write('requests.json', JSON.stringify({ start: '2026-01-01T12:00:30Z', requests }))
  const output = await outputOf('rules', 'test', rules, file)
  expect(output).toContain(`${passed} of 60 requests not as expected`)
})

test.each(['docs/start/first-limit.md', 'docs/applications/node.md'])(
  'the rules of %s pass the strict check of the checklist',
  async (page) => {
    const rules = write('rules.yaml', examplesOf(page, 'yaml').join(''))
    const [exit] = await outputOf('rules', 'check', '--strict', rules)
    expect(exit).toBe('ok')
  },
)
