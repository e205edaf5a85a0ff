import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import type { Report } from '../../../sim/charts/report.ts'
import { run } from '../../../src/cli/program.ts'
import { RecordedTerminal } from '../../cli/recorded-terminal.ts'
import { columnOf } from '../studies/study-samples.ts'

const folder = mkdtempSync(join(tmpdir(), 'weir-large-clusters-'))
afterAll(() => rmSync(folder, { recursive: true }))

const [RULES, LOG] = [join(folder, 'rules.yaml'), join(folder, 'access.log')]
writeFileSync(
  RULES,
  `version: 1
rules:
  - { name: api, key: "{ip}", limits: [{ rate: 100/m }] }
  - { name: login, limits: [{ rate: 5/m }] }
  - { name: quick, overshoot: 5/node, limits: [{ rate: 100/m }] }
`,
)
const logLine = (_: unknown, at: number) =>
  `203.0.113.${at} - - [10/Mar/2026:13:00:00 +0000] "GET / HTTP/1.1" 200 1\n`
writeFileSync(LOG, Array.from({ length: 200 }, logLine).join(''))

async function convergence(options: string) {
  const terminal = new RecordedTerminal()
  const line = `sim convergence --rules ${RULES} --seeds 1 --json ${options}`
  expect(await run(line.split(' '), terminal), terminal.errors.join('\n')).toBe('ok')
  const report: Report = JSON.parse(terminal.printed[0] ?? '')
  return {
    averageMs: () => Number(columnOf(report, 'Time until all holders know', 'average')[1]),
    texts: report.findings?.map(({ text }) => text).join(' '),
    lastFinding: report.findings?.at(-1)?.text,
    about: (name: string) => report.findings?.find(({ subject }) => subject === name)?.text ?? '',
  }
}

const TWELVE = '--nodes 12 --for 1s'

test('many keys wait for the turn of their replicas, and few only for the next round', async () => {
  const few = await convergence(`${TWELVE} --rule api --keys 5/s --demand 1/s`)
  expect(few.averageMs()).toBeLessThan(400)
  expect(few.about('why')).toContain('next round')
  const many = await convergence(`${TWELVE} --rule api --keys 200/s --demand 1/s`)
  expect(many.averageMs()).toBeGreaterThan(1_000)
  expect(many.about('why')).toContain('in turn')
})

test('the keys of a log are the load', async () => {
  const { averageMs } = await convergence(`${TWELVE} --rule api --log ${LOG}`)
  expect(averageMs()).toBeGreaterThan(1_000)
})

test('the counts of a small burst wait for no round', async () => {
  const { averageMs, about } = await convergence(`${TWELVE} --rule login`)
  expect(averageMs()).toBeLessThan(100)
  expect(about('why')).toContain('10% of its burst')
})

test.each([
  [`${TWELVE} --rule quick`, 'report'],
  ['--nodes 3 --for 1s --rule api --latency 100ms', /network takes [45]\d/],
])('%s names its reason', async (options, reason) => {
  expect((await convergence(`${options} --demand 1/s`)).about('why')).toMatch(reason)
})

test.each([
  ['--latency 200ms', '--forward-timeout-ms'],
  ['--loss 20%', 'leave out --loss'],
])('a deployment with %s does not blame the processor', async (network, advice) => {
  const { lastFinding } = await convergence(`--nodes 3 --rule api --checks 20/s ${network}`)
  expect(lastFinding).toContain(advice)
})

test('the forecast of a deployment says how long the counts of its checks take', async () => {
  const { about, texts } = await convergence('--nodes 9 --rule api --checks 200/s --deploy 100%')
  expect(texts).toMatch(/It takes .* Checks do not wait for that.* hold each key/)
  expect(about('gossip')).toContain('3 nodes hold each key')
  expect(about('why')).toContain('in turn')
})
