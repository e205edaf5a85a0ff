import { readFileSync } from 'node:fs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { run } from '../../../../src/cli/program.ts'
import { startTestNode, type TestNode } from '../../../support/in-process/test-node.ts'
import { example } from '../../../support/manual/page-examples.ts'
import { PatientClock } from '../../../support/patient-clock.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'
import { RecordedTerminal } from '../../recorded-terminal.ts'

// The examples in the manual of limits at run time, against a real node.

const RULES = {
  tiers: { free: { limits: [{ rate: '5/m' }] } },
  rules: [
    { name: 'per-user', limits: [{ rate: '100/m' }] },
    { name: 'by-plan', tier: '{descriptor.plan}', tier_default: 'free' },
  ],
}

const { write } = temporaryFolder()
const clock = new PatientClock()
let node: TestNode
let admin: string

beforeAll(async () => {
  node = await startTestNode({ clock, name: 'solo', rules: RULES })
  admin = await node.listenAdmin('127.0.0.1:0')
})
afterAll(() => node.close())

function page(name: string): string {
  return readFileSync(new URL(`../../../../docs/${name}`, import.meta.url), 'utf8')
}

/** Runs a command line without the prompt. Returns what it prints. */
async function runLine(line: string): Promise<string> {
  const words = Array.from(
    line.matchAll(/"([^"]*)"|'([^']*)'|(\S+)/g),
    ([, a, b, c]) => a ?? b ?? c,
  )
  const terminal = new RecordedTerminal()
  const exit = await run([...words.slice(1).map(String), '--admin', admin], terminal)
  return exit === 'ok' ? terminal.printed.join('\n') : terminal.errors.join('\n')
}

test('the commands in the manual print this', async () => {
  const examples = Array.from(
    page('tasks/managed-limits.md').matchAll(/^\$ (weir limits .*)\n((?:[^$`].*\n)*)/gm),
  )
  expect(examples.length).toBeGreaterThan(0)
  for (const [, command = '', printed = ''] of examples) {
    expect(`${await runLine(command)}\n`, command).toBe(printed)
    await runLine(command.replace(/ (?:set|block) (.*? --key \S+).*/, ' rm $1'))
  }
})

test('every command in the table of the manual is valid', async () => {
  const cells = Array.from(
    page('tasks/managed-limits.md').matchAll(/`(weir limits (?:set|block) .*?)`/g),
  )
  expect(cells.length).toBeGreaterThanOrEqual(4)
  for (const [, command = ''] of cells)
    expect(await runLine(command), command).toMatch(/ is added: | -> /)
})

test.each([
  ['json', example('docs/tasks/managed-limits.md', 'json')],
  ['csv', example('docs/tasks/managed-limits.md', 'csv')],
])('the example of a %s file can be imported', async (language, text) => {
  const file = write(language, text)
  expect(await runLine(`weir limits import ${file}`)).toMatch(
    // Both files have the same limits.
    /^(?:2 limits are set, 0|0 limits are set, 2) were set already, 0 are invalid/,
  )
})
