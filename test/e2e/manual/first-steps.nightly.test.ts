import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'
import {
  expectPromisedAnswers,
  type FirstSteps,
  startFirstSteps,
} from '../../support/manual/first-steps.ts'
import { followReadme } from '../../support/manual/page-examples.ts'

// The first steps of a new user, on a busy machine: the nightly suite runs them beside the simulator.

const repository = resolve(import.meta.dirname, '../../..')
const folder = mkdtempSync(join(tmpdir(), 'weir-first-steps-'))
let cluster: FirstSteps | undefined

afterEach(async () => {
  if (cluster === undefined || cluster.process.exitCode !== null) return
  cluster.process.kill('SIGTERM')
  await once(cluster.process, 'exit')
})
afterAll(() => rmSync(folder, { recursive: true, force: true }))

const TIERS = 'tiers: { free: { limits: [{ rate: 30/m, burst: 3 }, { rate: 100/d }] } }'

test.each([
  ['a template', 3, '{ name: a, match: { path: /login }, key: "{ip}", limits: [{ rate: 5/m }] }'],
  ['tiers', 3, '{ name: a, key: "{ip}", tier: "{descriptor.plan}", tier_default: free }'],
  ['one token', 3, '{ name: a, limits: [{ rate: 1/m }] }'],
  ['a block', 3, '{ name: a, limits: [{ rate: 9/m }], block: 5m, drain_on_deny: true }'],
  ['a default cost', 3, '{ name: a, limits: [{ rate: 9/m }], cost: 3 }'],
  ['a leaky bucket', 3, '{ name: a, limits: [{ rate: 9/m, algorithm: leaky-bucket }] }'],
  ['a sliding window', 3, '{ name: a, limits: [{ rate: 9/m, algorithm: sliding-window }] }'],
  ['permits', 3, '{ name: a, limits: [{ algorithm: concurrency, count: 9, expires: 1m }] }'],
  ['a calendar', 3, '{ name: a, limits: [{ rate: 9/month }] }'],
  ['leases', 3, '{ name: a, limits: [{ rate: 100/m }], leases: true }'],
  ['a fast limit', 1, '{ name: a, limits: [{ rate: 1000/s }] }'],
  ['no limit to show', 0, '{ name: a, limits: [{ rate: 90/m }], mode: shadow }'],
])('the printed commands have the printed answers for rules with %s', async (_, answers, rule) => {
  const rules = join(folder, 'rules.yaml')
  writeFileSync(rules, `version: 1\n${rule.includes('tier') ? TIERS : ''}\nrules: [${rule}]\n`)
  cluster = await startFirstSteps(process.execPath, [
    WEIR_COMMAND,
    'dev',
    '--port=0',
    '--rules',
    rules,
  ])
  expect(await expectPromisedAnswers(cluster.text)).toBe(answers)
})

describe('README.md in a fresh clone', () => {
  const clone = join(folder, 'weir')

  beforeAll(() => {
    execFileSync('git', ['clone', '--quiet', repository, clone])
  })

  test('is right', { timeout: 1_200_000 }, async () => {
    cluster = await startFirstSteps('npm', ['start', '--', '--port=0'], clone)
    expect(await expectPromisedAnswers(cluster.text)).toBe(3)
    const rows = cluster.text.matchAll(/^(n\d) +(\S+) +(\S+) +(\d+)$/gm)
    const nodes = Array.from(rows, ([, name = '', http = '', admin = '', pid]) => {
      return { name, http, admin, pid: Number(pid) }
    })
    await followReadme(nodes, clone)
    cluster.process.kill('SIGTERM')
    const [code] = await once(cluster.process, 'exit')
    expect(code).toBe(0)
  })
})
