import { expect, onTestFinished, type TestContext, test } from 'vitest'
import { findProgram } from '../../../bench/harness/program.ts'
import { example, inlineCodeOf, lineOf } from '../../support/manual/page-examples.ts'
import { PageShell } from '../../support/manual/page-shell.ts'
import { endNodes } from '../../support/processes/real-node.ts'
import { TraceCollector } from '../../support/telemetry/trace-collector.ts'

// Runs the command lines of the guides with real nodes.

const PER_USER = 'version: 1\nrules: [{ name: per-user, limits: [{ rate: 100/m }] }]'
const SERVE = 'weir serve --rules rules.yaml'
const GATE = "curl -si 'localhost:8080/v1/gate?rule=per-user&key=acme'"
const LOG_LINE = '192.0.2.1 - - [21/Nov/2026:12:00:00 +0000] "GET / HTTP/1.1" 200 12\n'

/** Divides a block that shows a command with its prompt, and then what it prints. */
function session(block: string): { command: string; lines: string[] } {
  const [first = '', ...lines] = block.trim().split('\n')
  return { command: first.slice('$ '.length), lines }
}

/** The text without its numbers and the widths of its columns. */
const shapeOf = (text = '') => text.replaceAll(/\d+/g, '0').replaceAll(/ +/g, ' ')

async function shellWith(rules: string, { skip }: TestContext): Promise<PageShell> {
  const found = findProgram('curl', '--version', 'curl')
  if (found !== true) skip(found)
  const shell = await PageShell.open()
  shell.files.write('rules.yaml', rules)
  return shell
}

test('redis-cli gets the stated reply, and needs the token if there is one', async (context) => {
  const found = findProgram('redis-cli', '--version', 'redis-tools')
  if (found !== true) context.skip(found)
  const rules = example('docs/applications/redis.md', 'yaml')
  const open = await shellWith(rules, context)
  expect(await open.run(example('docs/applications/redis.md', 'sh', 'redis-cli'))).toBe(
    '0\n16\n15\n-1\n2\n',
  )

  const closed = await shellWith(rules, context)
  await closed.run(example('docs/applications/redis.md', 'sh', 'redis.token'))
  const check = 'redis-cli -p 6380 CL.THROTTLE user123 15 30 60'
  expect(await closed.run(`${check} || true`)).toContain('NOAUTH')
  expect(await closed.run(`REDISCLI_AUTH=$(cat redis.token) ${check}`)).toMatch(/^0\n16\n/)
})

test('an adaptive limit takes the report and the orders', async (context) => {
  const page = 'docs/tasks/adaptive-limits.md'
  const shell = await shellWith(example(page, 'yaml'), context)
  await shell.run(SERVE)
  await shell.run(example(page, 'sh', '/v1/report').replace('curl', 'curl --fail'))
  expect(await shell.run(example(page, 'sh', 'weir adapt'))).toContain('shop')
})

test('limits are exported and imported, and a rollout starts', async (context) => {
  const page = 'docs/tasks/managed-limits.md'
  const shell = await shellWith(PER_USER, context)
  await shell.run(`${SERVE}\n${session(example(page, 'text', 'weir limits set')).command}`)
  expect(await shell.run(example(page, 'sh', 'export'))).toMatch(/1 w\w+ set already/)
  shell.files.write('more.ndjson', example(page, 'json'))
  expect(await shell.run('weir limits import more.ndjson')).toMatch(
    /1 w\w+ set already, 0 are invalid/,
  )
  const { command, lines } = session(example(page, 'text', 'weir rollout'))
  expect(shapeOf(await shell.run(command))).toContain(shapeOf(lines.join('\n')))
})

test('the history names the token of a change, and a read-only token changes nothing', async (context) => {
  const shell = await shellWith(PER_USER, context)
  await shell.run(example('docs/tasks/managed-limits.md', 'sh', 'admin.token'))
  await shell.run(
    'for name in billing dashboard; do grep $name admin.token | cut -d" " -f1 >$name.token; done',
  )
  const change = 'weir limits set --rule per-user --key acme --limits 5000/m --token-file'
  await expect(shell.run(`${change} dashboard.token`)).rejects.toThrow(/read-only/)
  await shell.run(`${change} billing.token`)
  expect(await shell.run('weir limits history --token-file dashboard.token')).toContain('billing')
})

test('a trial replays a log, and compares decisions', async (context) => {
  const page = 'docs/tasks/migration.md'
  const rules = example(page, 'yaml', 'mode: shadow')
  const shell = await shellWith(rules, context)
  await shell.run(`${SERVE}\n${example(page, 'sh', 'compare')}`)
  const compare = session(example(page, 'text', 'weir compare'))
  const compared = shapeOf(await shell.run(compare.command))
  const headings = compare.lines.filter((line) => line.startsWith('RULE'))
  expect(headings).toHaveLength(2)
  for (const heading of headings) expect(compared).toContain(shapeOf(heading))

  shell.files.write('rules.yaml', `${rules}    key: "{ip}"\n`)
  shell.files.write('access.log', LOG_LINE.repeat(101) + LOG_LINE.replace(' 200 ', ' 429 '))
  const replay = session(example(page, 'text', 'weir rules replay'))
  expect(shapeOf(await shell.run(replay.command))).toContain(
    shapeOf(replay.lines.slice(1).join('\n')),
  )
})

test('a node with tenants answers checks with a low priority', async (context) => {
  const rules = example('docs/operation/overload.md', 'yaml')
  const shell = await shellWith(
    `${rules}  - { name: per-user, limits: [{ rate: 100/m }] }`,
    context,
  )
  await shell.run(example('docs/operation/overload.md', 'sh', '--tenant-key'))
  const check = example('docs/operation/overload.md', 'sh', 'Weir-Priority').replace(
    'curl',
    'curl -i',
  )
  expect(await shell.run(check)).toContain('HTTP/1.1 204')
  expect(await shell.run(GATE.replace('per-user', 'report-exports'))).toContain('HTTP/1.1 204')
})

test('two regions run on one machine', async (context) => {
  const shell = await shellWith(example('docs/operation/regions.md', 'yaml'), context)
  const [start = '', doctor = ''] = example('docs/operation/regions.md', 'sh').split(
    /^(?=weir doctor)/m,
  )
  await shell.run(start)
  await expect.poll(() => shell.run(doctor)).toContain('1 in eu, 1 in us; they divide per-user')
})

test('the data listener asks for its token', async (context) => {
  const shell = await shellWith(PER_USER, context)
  await shell.run(example('docs/operation/security.md', 'sh', 'data.token'))
  expect(await shell.run(GATE)).toContain('HTTP/1.1 401')
  expect(await shell.run(`${GATE} -H "Weir-Token: $(cat data.token)"`)).toContain('HTTP/1.1 204')
})

test.for([
  { sampler: 'always_on', checks: 3, min: 3, max: 3 },
  // Chance misses these bounds once in a billion runs.
  { sampler: 'traceidratio', checks: 21_000, min: 1, max: 60 },
])('a node with $sampler traces its part of $checks checks', async (expected, context) => {
  const page = 'docs/reference/tracing.md'
  const collector = new TraceCollector()
  onTestFinished(() => collector.close())
  const shell = await shellWith(PER_USER, context)
  const sampler = lineOf(example(page, 'sh', 'SAMPLER'), expected.sampler)
  const serve = example(page, 'sh', 'ENDPOINT')
  await shell.run(`${sampler} ${serve.replace('http://127.0.0.1:4318', await collector.listen())}`)
  await shell.run(
    `curl -s 'localhost:8080/v1/gate?rule=per-user&key=[1-${expected.checks}]' >answers`,
  )
  await endNodes(shell.nodes, 'SIGTERM')
  expect(collector.named('check').length).toBeGreaterThanOrEqual(expected.min)
  expect(collector.named('check').length).toBeLessThanOrEqual(expected.max)
})

test('the commands of an upgrade run', async (context) => {
  const rules = PER_USER.replace('limits:', 'key: "{ip}", limits:')
  const shell = await shellWith(rules, context)
  shell.files.write('access.log', LOG_LINE.repeat(312))
  await shell.run(SERVE)
  const pages = ['docs/operation/upgrade.md', 'CHANGELOG.md']
  const shown = pages.flatMap(inlineCodeOf)
  for (const [command, rest, printed] of [
    ['weir doctor', '', /PASS +rules/],
    ['weir doctor --ready', '', /PASS +ready/],
    ['weir rules check --strict', 'rules.yaml', /per-user +100\/m/],
    ['weir suggest', '--rule per-user --log access.log --rules rules.yaml', /would have refused/],
    ['weir top', '', /refused/i],
  ] as const) {
    expect(shown).toContain(command)
    expect(await shell.run(`${command} ${rest}`)).toMatch(printed)
  }
})

test('a refused key is in `weir top` and in the log', async (context) => {
  const found = findProgram('jq', '--version', 'jq')
  if (found !== true) context.skip(found)
  const shell = await shellWith(PER_USER.replace('100/m', '1/d'), context)
  await shell.run([SERVE, GATE, GATE].join('\n'))
  const top = session(example('docs/operation/who-is-limited.md', 'text', 'weir top'))
  expect(shapeOf(await shell.run(top.command))).toContain(shapeOf(top.lines.slice(0, 2).join('\n')))

  const log = () => shell.nodes[0]?.log.join('\n') ?? ''
  await expect.poll(log).toContain('"refused"')
  shell.files.write('weir.log', log())
  const line = await shell.script(example('docs/operation/logs.md', 'sh', 'grep'))
  const { trace_id: _, ...shown } = JSON.parse(example('docs/operation/logs.md', 'json'))
  expect(Object.keys(JSON.parse(line)).sort()).toEqual(Object.keys(shown).sort())
})

test('`weir suggest` has the stated columns and advice', async (context) => {
  const shell = await shellWith(PER_USER.replace('limits:', 'key: "{ip}", limits:'), context)
  shell.files.write('access.log', LOG_LINE.repeat(312))
  const { command, lines } = session(
    example('docs/operation/who-is-limited.md', 'text', 'weir suggest'),
  )
  const printed = shapeOf(await shell.run(`${command} --log access.log --rules rules.yaml`))
  expect(printed).toContain(shapeOf(lines[0]))
  expect(printed).toContain(lines.at(-2))
})
