import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { parse } from 'yaml'
import { startTestNode } from '../../support/in-process/test-node.ts'
import { example, lineOf } from '../../support/manual/page-examples.ts'
import { PageShell } from '../../support/manual/page-shell.ts'

// Runs the commands of docs/tasks/support.md. They and the node are in this process, so that the test
// chooses their date.

const PAGE = 'docs/tasks/support.md'
const BLOCK = example(PAGE, 'sh', 'unpaid')
const UNBLOCK = example(PAGE, 'sh', 'limits rm')

const descriptorOf = (plan: string) => (name: string) => (name === 'plan' ? plan : '2026-01-31')
const skipSeconds = (seconds: number) => vi.setSystemTime(Date.now() + 1_000 * seconds)

/** The customer has used up the plan on 14 February 2027. */
async function start() {
  vi.useFakeTimers({
    now: new Date('2027-02-14T10:00Z'),
    toFake: ['Date'],
    shouldAdvanceTime: true,
  })
  onTestFinished(() => void vi.useRealTimers())
  const shell = await PageShell.open()
  const node = await startTestNode({
    rules: parse(example('docs/tasks/plans.md', 'yaml')),
    clock: { nowMs: () => Date.now() },
    usageFolder: join(shell.files.folder, 'usage'),
  })
  onTestFinished(() => node.close())
  await node.listenAdmin(shell.local('127.0.0.1:9090'))
  const url = await node.listen('127.0.0.1:0')
  /** The node takes jumps of its clock for overload, so this port may refuse a command at first. */
  const ask = (line: string) => expect.poll(() => shell.run(`${line.trim()} --url ${url}`))
  /** Asks for tokens at the rate of the plan, and returns how many are admitted. */
  async function use(tokens: number): Promise<number> {
    let admitted = 0
    for (let asked = 0; asked < tokens; asked += 10) {
      skipSeconds(2)
      const answer = await node.check({
        rule: 'api',
        key: 'acme',
        descriptor: descriptorOf('free'),
        cost: 10,
      })
      if (answer.type === 'answer' && answer.allowed) admitted += 10
    }
    return admitted
  }
  async function usage(plan = 'free') {
    const keys = await node.usage({ rule: 'api', keys: ['acme'], descriptor: descriptorOf(plan) })
    return Array.isArray(keys) ? keys[0]?.usage : undefined
  }
  expect(await use(1_010)).toBe(1_000)
  return { shell, ask, use, usage }
}

test('extra requests are granted once, leave the plan alone, and can be taken back', async () => {
  const { shell, use, usage } = await start()
  for (const _ of [1, 2]) await shell.run(example(PAGE, 'sh', '--amount 5000'))
  expect(await use(20)).toBe(20)
  expect(await usage()).toMatchObject([{ rate: '10/s' }, { limit: 6_000, used: 1_020 }])
  expect(await usage('pro')).toMatchObject([{ rate: '100/s' }, { limit: 105_000, used: 1_020 }])
  await shell.run(example(PAGE, 'sh', 'revoke'))
  expect(await use(10)).toBe(0)
  expect((await usage())?.[1]).toMatchObject({ limit: 1_000, used: 1_020 })
})

test('after a suspension, the customer has the former limits and use', async () => {
  const { shell, use } = await start()
  await shell.run('weir limits set --rule api --key acme --limits 1050/month')
  await shell.run(BLOCK)
  expect(await use(10)).toBe(0)
  await shell.run(UNBLOCK)
  expect(await use(100)).toBe(50)
})

test('the refusals and the block of yesterday are found', async () => {
  const { shell, ask, use } = await start()
  await shell.run(BLOCK)
  await use(20)
  await shell.run(UNBLOCK)
  const commands = example(PAGE, 'sh', 'weir events')
  const run = (command: string) => shell.run(lineOf(commands, command))
  const refusals = /^2027-02-14T10:00\S+ +1000 +3$/m
  skipSeconds(60)
  await expect.poll(() => run('weir usage')).toMatch(refusals)
  skipSeconds(86_400)
  expect(await run('weir usage')).toMatch(refusals)
  expect(await run('weir events')).toMatch(/^2027-02-14T10:.*unpaid invoice/m)
  await ask(lineOf(commands, 'weir explain')).toMatch(/1000\/month.*DENY/s)
})

test('the invoice of a suspended customer includes prepaid credits, whose rest is carried over', async () => {
  const { shell, ask, use } = await start()
  await shell.run(example(PAGE, 'sh', 'payment-81'))
  expect(await use(200)).toBe(200)
  await shell.run(BLOCK)
  vi.setSystemTime('2027-02-28T00:01Z')
  shell.files.write('customers.csv', example(PAGE, 'csv', 'key,plan'))
  await ask(example(PAGE, 'sh', 'weir invoices')).toBe('')
  const written = readFileSync(join(shell.files.folder, 'invoices.csv'), 'utf8')
  expect(written.trim().split(/\r?\n/)).toEqual(example(PAGE, 'csv', 'key,tier').trim().split('\n'))
  await shell.run(UNBLOCK)
  await shell.run(example(PAGE, 'sh', 'payment-81'))
  await shell.run(example(PAGE, 'sh', 'balance-'))
  expect(await use(1_400)).toBe(1_300)
})
