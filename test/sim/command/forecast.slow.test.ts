import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import type { Report } from '../../../sim/charts/report.ts'
import { run } from '../../../src/cli/program.ts'
import { RecordedTerminal } from '../../cli/recorded-terminal.ts'
import { mainCases, runsAllCases } from '../../support/main-cases.ts'
import { columnOf } from '../studies/study-samples.ts'

const folder = mkdtempSync(join(tmpdir(), 'weir-forecast-'))
afterAll(() => rmSync(folder, { recursive: true }))

const savedOnWindows = (text = '') => `\ufeff${text.replaceAll('\n', '\r\n')}`
const FILES: Record<string, string> = {
  RULES: `version: 1
rules:
  - { name: api, key: "{ip}", limits: [{ rate: 10/s }] }
  - { name: login, limits: [{ rate: 5/h, algorithm: sliding-window }] }
  - { name: monthly, cost: 2, limits: [{ rate: 40/month }] }
  - { name: quota, limits: [{ rate: 400/month }] }
  - { name: large, limits: [{ rate: 100000000/month }] }
  - { name: fast, limits: [{ rate: 100000/s, burst: 50 }] }
  - { name: window, limits: [{ rate: 100/s, algorithm: sliding-window }] }
  - { name: both, limits: [{ rate: 10/s }, { rate: 5000/month }] }
  - { name: regional, limits: [{ rate: 100/s, per: region }] }
  - { name: quick, overshoot: 30%, limits: [{ rate: 20/s }] }
  - { name: advised, overshoot: 25%, on_partition: fair, limits: [{ rate: 100/m }] }
  - { name: small, limits: [{ rate: 3/m }] }
  - { name: hourly, limits: [{ rate: 100/h }] }
  - { name: silent, overshoot: 3/node, headers: none, limits: [{ rate: 100/h }] }
  - { name: shaped, limits: [{ rate: 10/s, algorithm: leaky-bucket }] }
  - { name: plans, key: "{ip}", tier: "{header.x-plan}", tier_default: free }
tiers:
  free: { limits: [{ rate: 2/s }] }
  paid: { limits: [{ rate: 20/s }] }
`,
  // One quiet request, and a minute later 30 each second for 5 s.
  LOG: ['00:00', ...Array.from({ length: 150 }, (_, at) => `01:0${Math.floor(at / 30)}`)]
    .map((time) => `203.0.113.7 - - [10/Mar/2026:13:${time} +0000] "GET / HTTP/1.1" 200 1\n`)
    .join(''),
}
// Together 30 requests in each second, but each key sends only one.
FILES.SPREAD_LOG = (FILES.LOG ?? '')
  .split('\n')
  .map((line, at) => line.replace('113.7', `113.${at}`))
  .join('\n')
FILES.WINDOWS_RULES = savedOnWindows(FILES.RULES)
FILES.WINDOWS_LOG = savedOnWindows(FILES.LOG)
for (const [name, text] of Object.entries(FILES)) writeFileSync(join(folder, name), text)

async function sim(line: string) {
  const terminal = new RecordedTerminal()
  const words = line.split(' ').map((word) => (word in FILES ? join(folder, word) : word))
  return { exit: await run(['sim', ...words], terminal), terminal }
}

async function reportOf(line: string): Promise<Report> {
  const { exit, terminal } = await sim(`${line} --seeds 1 --json`)
  expect(exit, terminal.errors.join('\n')).toBe('ok')
  expect(terminal.printed[0]).not.toMatch(/NaN|undefined|Infinity|null/)
  return JSON.parse(terminal.printed[0] ?? '')
}

function aboveLimit(report: Report): number[] {
  return columnOf(report, report.tables[0]?.title ?? '', 'above the limit').map(Number)
}

if (runsAllCases()) {
  test('each policy admits what its definition says, and a healthy cluster no more than the limit', async () => {
    const report = await reportOf('partition --rules RULES --rule api --split 2,1 --for 20s')
    const [fair, share, closed, open = 0, healthy] = aboveLimit(report)
    // The whole rate for 20 s.
    expect(Math.abs(open - 200)).toBeLessThan(20)
    expect(share).toBeLessThan(20)
    expect(closed).toBeLessThan(20)
    expect(fair).toBeLessThan(open / 2)
    expect(healthy).toBe(0)
    const text = report.findings?.map((one) => `${one.subject}: ${one.text}`).join('\n')
    const lost = columnOf(report, report.tables[0]?.title ?? '', 'lost at one node')
    expect([lost[0], ...lost.slice(-2)]).toEqual(['0%', '0%', '0%'])
    expect(text).toMatch(/^fair: With your policy/)
    expect(text).toMatch(/Keep fair.*logins, needs share/)
  })
}

test('a split begins with the verdict on the policy of the rule, and the others are a table', async () => {
  const report = join(folder, 'verdict')
  const { terminal } = await sim(
    `partition --rules RULES --rule advised --split 2,1 --seeds 1 --report ${report}`,
  )
  const read = (name: string) => readFileSync(join(report, name), 'utf8')
  const json: Report = JSON.parse(read('report.json'))
  // The last row has no split, so it admits what the limit allows.
  const admitted = columnOf(json, json.tables[0]?.title ?? '', 'admitted').map(Number)
  const [fair = 0, allowed = 0] = [admitted[0], admitted.at(-1)]
  const percent = json.verdict?.aboveLimitPercent ?? 0
  expect(percent).toBeGreaterThan(50)
  expect(Math.abs(percent - 100 * (fair / allowed - 1))).toBeLessThan(2)
  for (const output of [terminal.printed.join(' ').replace(/\s+/g, ' '), read('index.html')]) {
    expect(output.match(/gets \S+ above its limit/g)).toEqual([`gets ${percent}% above its limit`])
    expect(output).toMatch(/With your policy.*Keep fair.*fair \(yours\).*closed/s)
    expect(output).not.toContain('on_partition:')
    for (const { title } of json.tables) expect(output).toContain(title)
  }
  expect(read('above-the-limit.svg')).toContain(`fair (yours): ${percent}% above`)
})

test('a policy of --policy is not called the policy of the rule', async () => {
  const report = await reportOf(
    'partition --rules RULES --rule advised --split 1,1 --for 2s --policy closed',
  )
  expect(report.verdict?.policy).toBe('closed')
  expect(report.verdict?.lostAtOneNodePercent).toBeGreaterThan(0)
  expect(JSON.stringify(report)).not.toMatch(/your policy|yours/)
})

test.each([
  [5, /gossip: .* 10 rounds .* 3\.2 peers/, 8],
  [12, /counts for the nodes that hold/, 6],
])('the frames of %d nodes are named, and add up', async (nodes, gossip, heartbeats) => {
  const report = await reportOf(
    `convergence --rules RULES --rule advised --nodes ${nodes} --for 1s`,
  )
  const text = report.findings?.find(({ subject }) => subject === 'traffic')?.text ?? ''
  const parts = [...text.matchAll(/(\d+) (?:are|is) /g)].map(([, part]) => Number(part))
  const total = columnOf(report, 'Time until all holders know', 'frames per second')[1]
  expect(text).toContain(`sends ${total} frames per second`)
  expect(parts.reduce((sum, part) => sum + part)).toBe(total)
  expect(text).toMatch(gossip)
  expect(text).toContain(`${heartbeats} are heartbeats`)
})

test.each([
  ['--rule login', '5/h sliding-window. One key sends 15 requests in 5 s'],
  ['--rule monthly', 'One key sends 60 requests in 5 s, 3 times its limit'],
  ['--rule advised', 'One key sends 300 requests in 5 s, 3 times its burst'],
  ['--rule plans', '2/s burst 2. One key sends 30 requests'],
  ['--rule plans --tier paid --demand 600/m', '20/s burst 20. One key sends 50 requests'],
  ['--rule api --log LOG', 'from 2026-03-10 13:01:00 UTC: 150 requests of 1 key'],
])('%s selects the limits and the demand', async (options, lead) => {
  const report = await reportOf(
    `partition --rules RULES --split 1,1 --for 5s --policy open ${options}`,
  )
  expect(report.lead).toContain(lead)
  expect(aboveLimit(report)[1]).toBe(0)
})

test('files with a byte order mark and CRLF are read', async () => {
  const files = '--rules WINDOWS_RULES --rule api --log WINDOWS_LOG'
  const report = await reportOf(`partition ${files} --split 1,1 --for 5s --policy open`)
  expect(report.lead).toContain('150 requests of 1 key')
  expect(report.method?.join()).not.toContain('not understood')
})

test('a slow limit is not used up before the split begins', async () => {
  const report = await reportOf(
    'partition --rules RULES --rule login --split 1,1 --for 5s --policy open --demand 9x',
  )
  // Each side admits the 5 of the hour.
  expect(aboveLimit(report)[0]).toBe(5)
})

test('a low demand beside a large limit takes few checks', async () => {
  const options = '--rule large --split 1,1 --for 2s --policy open --demand 5/s'
  expect(aboveLimit(await reportOf(`partition --rules RULES ${options}`))).toEqual([0, 0])
})

test.each([
  ['--rule api', 'No side has more than half of the nodes'],
  ['--rule api --demand 9x', 'until the nodes notice the split'],
  ['--rule window --demand 1.5x', 'Even while nothing fails'],
])('%s has the sentence "%s"', async (options, sentence) => {
  const { findings = [] } = await reportOf(
    `partition --rules RULES --split 1,1 --for 3s --policy share ${options}`,
  )
  expect(findings.map(({ text }) => text).join(' ')).toContain(sentence)
})

const SPLIT = 'partition --split 1,1 --for 3s --policy open'
const DEPLOYMENT = 'convergence --nodes 2 --checks 10/s'

test.each([
  [`${SPLIT} --rule api --demand 0.5x`, '10/s burst 10', 'use --demand 3x'],
  [`${SPLIT} --rule large --demand 5/s`, '100000000/month', 'every key begins with unused limits'],
  [`${SPLIT} --rule api --log SPREAD_LOG`, '10/s burst 10', 'replace --log with --demand 3x'],
  [`${SPLIT} --rule both`, '5000/month', 'a copy of the rule that has only this limit'],
  ['convergence --nodes 2 --for 2s --rule api --demand 1/s', '10/s burst 10', 'use --demand 3x'],
  [`${DEPLOYMENT} --rule window`, '100/s sliding-window', 'use --checks 500/s'],
  [`${DEPLOYMENT} --rule large`, '100000000/month', 'a copy of the rule with a lower limit'],
])('%s begins with the limit that its demand never reaches', async (line, limit, advice) => {
  const { unreachedLimits, findings = [] } = await reportOf(`${line} --rules RULES`)
  expect(unreachedLimits).toEqual([expect.stringContaining(limit)])
  expect(findings[0]?.subject).toBe('limit not reached')
  expect(findings[0]?.text).toContain(limit)
  expect(findings[0]?.text).toContain(advice)
})

test.each([
  `${SPLIT} --rule api`,
  `${SPLIT} --rule monthly`,
  `${SPLIT} --rule api --log LOG`,
  'convergence --nodes 2 --for 2s --rule api',
  'convergence --nodes 2 --checks 50/s --rule api',
])('%s reaches all limits', async (line) => {
  const { unreachedLimits, findings = [] } = await reportOf(`${line} --rules RULES`)
  expect(unreachedLimits).toEqual([])
  expect(findings.map(({ subject }) => subject)).not.toContain('limit not reached')
})

if (runsAllCases()) {
  test('a demand below all limits has no greedy key, and marks the chart of the excess', async () => {
    const report = join(folder, 'report')
    const { terminal } = await sim(
      `partition --split 2,1 --for 3s --demand 0.5x --seeds 1 --report ${report}`,
    )
    const read = (name: string) => readFileSync(join(report, name), 'utf8')
    for (const output of [terminal.printed.join(' '), read('index.html')]) {
      expect(output).toContain('limit not reached')
      expect(output).not.toContain('greedy')
    }
    expect(read('above-the-limit.svg')).toContain('the demand reaches no limit')
  })
}

test('a deployment does not blame the processor for a quota that honest customers use up', async () => {
  const { findings = [] } = await reportOf(`${DEPLOYMENT} --rules RULES --rule monthly`)
  const text = findings.map((finding) => finding.text).join(' ')
  expect(text).toContain('Honest customers use up their limit')
  expect(text).not.toContain('--cpu')
})

if (runsAllCases()) {
  test('the examples of partition have the range of their seeds', async () => {
    const { terminal } = await sim('partition --nodes 2 --policy open --seeds 2 --json')
    const { findings = [] }: Report = JSON.parse(terminal.printed[0] ?? '')
    expect(findings[0]?.text).toMatch(/\([\d,]+ to [\d,]+\).* without the owner/)
  })
}

test('the command of a report can be pasted into a shell', async () => {
  const terminal = new RecordedTerminal()
  const file = join(folder, 'my rules.yaml')
  writeFileSync(file, FILES.RULES ?? '')
  const options = '--rule login --nodes 2 --for 1s --loss 1% --seeds 1 --json'
  await run(['sim', 'convergence', '--rules', file, ...options.split(' ')], terminal)
  const { command } = JSON.parse(terminal.printed[0] ?? '{}')
  expect(command).toBe(`weir sim convergence --rules '${file}' ${options}`)
})

if (runsAllCases()) {
  test('latency and packet loss each make convergence slower', async () => {
    const averageMs = async (network: string) => {
      const report = await reportOf(`convergence --split 2,1 --for 2s --demand 5/s ${network}`)
      return Number(columnOf(report, 'Time until all holders know', 'average')[1])
    }
    const far = await averageMs('--latency 200ms')
    expect(far).toBeGreaterThan((await averageMs('--latency 1ms')) + 50)
    expect(await averageMs('--latency 200ms --loss 30%')).toBeGreaterThan(far + 50)
  })
}

test.each([
  ['--nodes 5 --split 4,2', 'have 6 nodes, but --nodes is 5'],
  ['--split 6', 'two or more sides'],
  ['--for 60', 'such as 60s'],
  ['--latency fast', 'such as 80ms'],
  ['--loss 5', 'such as 5%'],
  ['--demand 0x', 'such as 3x'],
  ['--demand 999999/s', 'shorten --for'],
  ['--demand 900000/s --for 1s', 'lower the demand'],
  ['--rules RULES --rule fast --demand 1/s --for 1h', 'shorten --for'],
  ['--nodes 1000 --for 1h', 'simulate fewer nodes'],
  ['--for 1s --seeds 1001', 'at most 1,000 seeds'],
  ['--nodes 1 --for 1s', 'at least 2 nodes'],
  ['--demand 3x --log LOG', 'cannot be used with'],
  ['--log LOG', '--log needs your rules'],
  ['--rules RULES', 'choose a rule with --rule (known: api, login,'],
  ['--rules RULES --rule logn', 'did you mean "login"'],
  ['--rules RULES --rule api --tier paid', 'has no tiers'],
  ['--rules RULES --rule plans --tier gold', 'there is no tier "gold"'],
  ['--rules RULES --rule regional', 'No policy changes that'],
  ['--rules RULES --rule login --log LOG', 'applies to no request'],
])('partition %s is refused with its reason', async (options, reason) => {
  const { exit, terminal } = await sim(`partition ${options}`)
  expect(['usage', 'configuration']).toContain(exit)
  expect(terminal.errors.join('\n')).toContain(reason)
})

test('without a rules file, the advice for splits names no rule to edit', async () => {
  const report = await reportOf('partition --split 2,1 --for 1s')
  const text = report.findings?.map((finding) => finding.text).join(' ')
  expect(text).toContain('--rules FILE')
  expect(text).not.toMatch(/example rule|your policy/)
})

test('an overshoot lets fewer checks wait, and no key exceeds it', async () => {
  const report = await reportOf('overshoot --rules RULES --rule quick --nodes 3 --for 10s')
  const column = (label: string) =>
    columnOf(report, report.tables[0]?.title ?? '', label).map((cell) =>
      Number.parseFloat(`${cell}`),
    )
  const values = column('overshoot')
  expect(values).toEqual([0, 1, 2, 4, 5, 6, 10])
  expect(report.findings?.[0]?.subject).toBe('at present, overshoot 6')
  expect(column('of calm keys')[0]).toBeGreaterThan(55)
  expect(column('of calm keys').at(-1)).toBeLessThan(5)
  for (const [at, excess] of column('largest excess').entries())
    expect(excess).toBeLessThanOrEqual(values[at] as number)
})

test('a range of sizes compares overshoots for each node, with the refusal that a debt causes', async () => {
  const report = await reportOf('overshoot --rules RULES --rule quick --nodes 2-5 --for 5s')
  expect(report.title).toBe('Overshoot with 2 to 5 nodes')
  const column = (label: string) => columnOf(report, report.tables[1]?.title ?? '', label)
  expect(new Set(column('overshoot'))).toEqual(new Set(['1/node', '2/node', '5/node']))
  expect(column('nodes').slice(0, 3)).toEqual([2, 3, 5])
  // One token for each other node, at 20/s.
  expect(column('at worst').slice(0, 3)).toEqual(['0.05 s', '0.1 s', '0.2 s'])
  const seconds = column('refusal by debt').map((cell) => Number.parseFloat(`${cell}`))
  expect(Math.max(...seconds)).toBeGreaterThan(0)
  expect(column('largest excess')).toEqual(seconds.map((one) => Math.ceil(one * 20)))
  expect(report.tables[1]?.columns).toContainEqual({ label: 'of the busy key' })
  expect(report.findings?.at(-1)?.code).toBe('overshoot: 25%')
})

test.each(
  mainCases(1, [
    ['hourly --nodes 9-10', /With "headers: none" and this line.* overshoot: 25%$/],
    [
      'silent --nodes 9-10',
      /at present, overshoot 3\/node.*recommendation: with this line.* overshoot: 25%$/,
    ],
    ['shaped --nodes 3', /recommendation: keep the rule exact[^.]*\.$/],
  ]),
)('the overshoots of the rule %s end with a recommendation', async (options, end) => {
  const { terminal } = await sim(`overshoot --rules RULES --rule ${options} --demand 1x`)
  expect(terminal.printed.join(' ').replace(/\s+/g, ' ')).toMatch(end)
})

test.each([
  ['api --nodes 2', 'overshoot: 25%', undefined],
  ['quota --nodes 3', 'overshoot: 10', undefined],
  [
    'api --nodes 6',
    'overshoot: 25%',
    /"overshoot: 1\/node".* by 5, which is 50% of its burst.*only estimates/,
  ],
  [
    'small --nodes 3',
    undefined,
    /"overshoot: 1\/node".* by 2, which is 67% of its burst, and is then refused for 40 s/,
  ],
])(
  'the rule %s gets the line %s, and an offer with its price only if many checks wait',
  async (options, line, offer) => {
    const { findings = [] } = await reportOf(
      `overshoot --rules RULES --rule ${options} --for 10s --seeds 2`,
    )
    expect(findings.flatMap(({ code }) => code ?? [])).toEqual(line ? [line] : [])
    const offers = findings.filter(({ subject }) => subject === 'for fewer waits')
    expect(offers.map(({ text }) => text)).toEqual(offer ? [expect.stringMatching(offer)] : [])
  },
)

test.each([
  ['overshoot --nodes 8-3', 'a rising range such as 10-80'],
  ['overshoot --nodes 1-3', 'at least 2 nodes, not 1'],
  ['overshoot --nodes 3-1001', 'from 1 to 1000'],
  ['partition --nodes 3-8', 'a whole number'],
])('%s is refused', async (line, reason) => {
  const { exit, terminal } = await sim(line)
  expect([exit, terminal.errors.join(' ')]).toEqual(['usage', expect.stringContaining(reason)])
})

test('a deployment does not take answers within the overshoot for a fault', async () => {
  const report = await reportOf('convergence --rules RULES --rule quick --nodes 3 --checks 20/s')
  expect(columnOf(report, report.tables[0]?.title ?? '', 'not exact')[0]).toBe('0%')
})

test('a deployment of pods with a limit says what customers see', async () => {
  const report = await reportOf('convergence --nodes 12 --cpu 200m --deploy 50% --checks 20/s')
  expect(report.lead).toContain('Each pod may use 200m, and 6 are replaced at a time')
  expect(report.tables[0]?.rows.map(([phase, , failed]) => [phase, failed])).toEqual([
    ['steady', '0%'],
    ['deployment', '0%'],
  ])
})

test.each([
  ['--cpu 50', 'It must be from 20m to 8 cores, such as 50m or 0.5.'],
  ['--deploy 3', 'It must be from 1% to 100%, such as 25%.'],
  ['--checks 100', 'such as 500/s'],
  ['--cpu 50m --split 4,2', 'cannot be used with'],
])('a deployment with %s is refused', async (options, reason) => {
  const { exit, terminal } = await sim(`convergence ${options}`)
  expect([exit, terminal.errors.join(' ')]).toEqual(['usage', expect.stringContaining(reason)])
})
