import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeEach, describe, expect, test, vi } from 'vitest'
import { stringify } from 'yaml'
import { logDisplay, NO_DISPLAY } from '../../../sim/command/output/progress-display.ts'
import { simulate } from '../../../sim/command/program.ts'
import { SCENARIOS } from '../../../sim/scenarios/all.ts'
import { flood } from '../../../sim/scenarios/scenario.ts'
import { drawExperiment } from '../../../sim/swarm/draw-experiment.ts'
import type { ExitCode } from '../../../src/base/terminal/exit-code.ts'
import { run } from '../../../src/cli/program.ts'
import { RecordedTerminal } from '../../cli/recorded-terminal.ts'

const folder = mkdtempSync(join(tmpdir(), 'weir-sim-'))
afterAll(() => rmSync(folder, { recursive: true }))

const KILL_N99 = { atMs: 1, type: 'kill', node: 'n99' }

let terminal: RecordedTerminal
beforeEach(() => {
  terminal = new RecordedTerminal()
})

function sim(...words: string[]): Promise<ExitCode> {
  return simulate(words, terminal, { caller: 'npm run sim --', screen: NO_DISPLAY })
}

describe('one scenario', () => {
  test('prints its result as one JSON object', async () => {
    expect(await sim('phase-locked-kill', '--seed', '2', '--json')).toBe('ok')
    expect(terminal.printed).toHaveLength(1)
    const verdict = JSON.parse(terminal.printed[0] ?? '')
    expect(Object.keys(verdict)).toEqual([
      'scenario',
      'seed',
      'nodes',
      'admitted',
      'ideal',
      'overshoot',
      'bound',
      'withinBound',
      'limitReached',
      'convergedMs',
      'traceHash',
      'judged',
      'repeat',
    ])
    expect(verdict).toMatchObject({ scenario: 'phase-locked-kill', seed: 2, nodes: 3, bound: 100 })
    expect(verdict).toMatchObject({ withinBound: true, limitReached: true })
    expect(verdict.overshoot).toBeGreaterThan(90)
    expect(verdict.repeat).toBe('npm run sim -- phase-locked-kill --seed 2')
  })

  test('prints a command that repeats it exactly', async () => {
    await sim('phase-locked-kill', '--seed', '4', '--nodes', '4', '--policy', 'share', '--json')
    const first = JSON.parse(terminal.printed[0] ?? '')
    await sim('scenario', ...first.repeat.replace('npm run sim -- ', '').split(' '), '--json')
    expect(JSON.parse(terminal.printed[1] ?? '')).toEqual(first)
  })

  test('prints a table with the worst seed', async () => {
    expect(await sim('phase-locked-kill', '--seeds', '2', '--threads', '1')).toBe('ok')
    const [heading, line = '', summary = ''] = terminal.printed
    expect(heading).toMatch(/^\*\*SCENARIO +FORMULA +BOUND +WORST +TIGHT +SEED +OF +VERDICT\*\*$/)
    expect(line).toMatch(
      /^phase-locked-kill +min\(B, u\) ≤ B +100 +9\d(\.\d)? +9\d% +[12] +2 +within$/,
    )
    expect(summary.trim()).toMatch(
      /^2 runs, [\d,]+ events, .* events per second of processor time$/,
    )
  })

  test('writes a report', async () => {
    const report = join(folder, 'report')
    expect(await sim('phase-locked-kill', '--report', report)).toBe('ok')
    expect(readdirSync(report).sort()).toEqual([
      'bounds.png',
      'bounds.svg',
      'index.html',
      'report.json',
    ])
    expect(terminal.errors).toEqual([`report: ${join(report, 'index.html')}`])
  })

  test('stops at --until and prints the state of every node', async () => {
    expect(await sim('kill-owner', '--seed', '2', '--until', '3050')).toBe('ok')
    const text = terminal.printed.join('\n')
    expect(text).toMatch(/^n\d: down$/m)
    expect(text).toMatch(/^n\d: active, start 1, clock \+0 ms$/m)
    expect(text).toMatch(/^ {2}ring [0-9a-f]{8}: n\d n\d$/m)
    expect(text).toMatch(/level 100 of 100 +owner n\d +acting +n\d#…\d{4}: \d+/)
  })
})

describe('the swarm', () => {
  test('prints its coverage and the number of violations', async () => {
    await sim('swarm', '--seeds', '1', '--seed', '4', '--threads', '1', '--save', folder)
    const text = terminal.printed.join('\n')
    expect(text).toMatch(/^cached refusal +[\d,]+$/m)
    expect(text).toMatch(/^ *1 +bounded overshoot +[\d,]+ +\d+ %$/m)
    expect(text).toContain('of 1 seeds violated an invariant')
  })

  test('prints the bound and the coverage as JSON', async () => {
    await sim('swarm', '--seeds', '1', '--seed', '4', '--json', '--threads', '1', '--save', folder)
    const verdict = JSON.parse(terminal.printed[0] ?? '')
    expect(verdict).toMatchObject({ scenario: 'swarm', seed: 4, nodes: 5, seeds: 1 })
    expect(verdict.repeat).toBe('npm run sim -- swarm --seed 4 --seeds 1')
    expect(verdict.coverage.admitted).toBeGreaterThan(0)
  })
})

describe('a saved experiment', () => {
  const file = join(folder, 'experiment.json')
  const experiment = drawExperiment(8, { safetyMs: 3_000 })

  test('runs again from JSON or YAML, with or without its violation', async () => {
    const violated = { invariant: 1, oracle: 'bounded overshoot', atMs: 1, what: 'too much' }
    const texts = [
      JSON.stringify(experiment),
      JSON.stringify({ violated, experiment }, null, 2),
      stringify(experiment, { aliasDuplicateObjects: false }),
    ]
    for (const text of texts) {
      writeFileSync(file, text)
      await sim('run', file, '--json')
    }
    const [first, ...others] = terminal.printed.map((line) => JSON.parse(line))
    expect(first).toMatchObject({ seed: 8, repeat: `npm run sim -- run ${file}` })
    expect(others).toEqual([first, first])
  })

  test('may have calendar windows, also with --until', async () => {
    const calendar = { name: 'units of 300, 200 ms', unitsMs: [300, 200] }
    const algorithm = { type: 'calendar-window', calendar }
    const limits = [{ rate: { count: 5, periodMs: 300 }, burst: 5, algorithm }]
    const rules = [{ name: 'demo', limits }]
    const faults = [
      { atMs: 100, type: 'kill', node: 'n1' },
      { atMs: 200, type: 'start', node: 'n1', rules },
    ]
    const workload = [flood(0, 900)]
    writeFileSync(
      file,
      JSON.stringify({ seed: 1, nodes: 1, rules, faults, workload, safetyMs: 900 }),
    )
    expect(await sim('run', file, '--until', '800')).toBe('ok')
    expect(terminal.printed.join('\n')).toMatch(/^ {2}n1 +limit 1 +level \d+ of 5/m)
  })

  test.each([
    [5, true],
    [5_000, false],
  ])(
    'with a burst of %d says whether the demand reaches the limit',
    async (burst, limitReached) => {
      const rules = [{ name: 'demo', limits: [{ rate: { count: 5, periodMs: 1_000 }, burst }] }]
      const workload = [flood(0, 500)]
      writeFileSync(
        file,
        JSON.stringify({ seed: 1, nodes: 1, rules, faults: [], workload, safetyMs: 900 }),
      )
      await sim('run', file, '--json')
      expect(JSON.parse(terminal.printed[0] ?? '')).toMatchObject({ limitReached })
      await sim('run', file)
      expect(terminal.printed.join(' ').includes('the demand reaches no limit')).toBe(!limitReached)
    },
  )

  test('may have no rules', async () => {
    writeFileSync(file, JSON.stringify({ ...experiment, rules: [], faults: [], workload: [] }))
    expect(await sim('run', file)).toBe('ok')
  })

  test('may have the fault types of release 0.1.0, "ambush" and "lie"', async () => {
    const crash = { atMs: 500, node: 'n1', rule: experiment.rules[0]?.name, key: 'hot', checks: 9 }
    const byzantine = { atMs: 100, node: 'n2', lie: 'inflate' }
    for (const [first, second] of [
      ['targeted-crash', 'byzantine'],
      ['ambush', 'lie'],
    ]) {
      const faults = [
        { ...crash, type: first },
        { ...byzantine, type: second },
      ]
      writeFileSync(file, JSON.stringify({ ...experiment, faults }))
      await sim('run', file, '--json')
    }
    const [now, before] = terminal.printed.map((line) => JSON.parse(line))
    expect(before).toEqual(now)
    expect(before.traceHash).toMatch(/^[0-9a-f]{8}$/)
  })

  test('may have the settings local and partitionWeights of release 0.8.0, which have no effect', async () => {
    for (const settings of [{}, { local: true, partitionWeights: 'demand' }]) {
      const rules = experiment.rules.map((rule) => ({ ...rule, ...settings }))
      const ruleChanges = [{ atMs: 100, rule: rules[0] }]
      writeFileSync(file, JSON.stringify({ ...experiment, rules, ruleChanges }))
      await sim('run', file, '--json')
    }
    const [now, before] = terminal.printed.map((line) => JSON.parse(line))
    expect(before).toEqual(now)
    expect(before.traceHash).toMatch(/^[0-9a-f]{8}$/)
  })

  test.each([
    ['{', ':1:2 '],
    ['[]', ':1:1 the experiment must be a mapping with seed, nodes, rules'],
    ['{"seed": 1}', ':1:1 missing property "nodes"'],
    [JSON.stringify({ ...experiment, nodes: 0 }), 'nodes must be a whole number from 1, not 0'],
    [JSON.stringify({ ...experiment, faults: [KILL_N99] }), 'unknown node "n99"'],
  ])('is rejected if the file contains %s', async (content, why) => {
    writeFileSync(file, content)
    expect(await sim('run', file)).toBe('configuration')
    expect(terminal.errors[0]).toContain(`the experiment cannot be used\n${file}:1:`)
    expect(terminal.errors[0]).toContain(why)
  })

  test('is rejected if the file does not exist', async () => {
    expect(await sim('run', join(folder, 'nowhere.json'))).toBe('configuration')
    expect(terminal.errors[0]).toContain('cannot be read')
  })
})

describe('invalid arguments fail with a hint', () => {
  test.each([
    [['kil-owner'], '(did you mean "kill-owner"?)'],
    [['swrm'], '(did you mean "swarm"?)'],
    [['qqqqqqq'], '(use "list" to see all)'],
    [['kill-owner', '--nodes', '0'], 'whole number from 1 to'],
    [['kill-owner', '--policy', 'closd'], 'share, open, closed, fair'],
    [['swarm', '--policy', 'share'], "unknown option '--policy'"],
    [['swarm', '--seeds', '3', '--minutes', '1'], 'cannot be used with'],
    [['run'], "missing required argument 'file'"],
    [['scale', '--seeds', '2'], "unknown option '--seeds'"],
    [['gossip', '--policy', 'share'], "unknown option '--policy'"],
    [['partition', '--nodes', '1'], 'at least 2 nodes, not 1'],
    [['convergence', '--nodes', '2'], 'at least 3 nodes, not 2'],
    [['gossip', '--nodes', '2'], 'at least 3 nodes, not 2'],
    [['compare', '--nodes', '2'], 'at least 3 nodes, not 2'],
    [['leave-to-dying-successor', '--nodes', '1'], 'needs more than one node'],
  ])('%j', async (words, why) => {
    expect(await sim(...words)).toBe('usage')
    expect(terminal.errors.join('\n')).toContain(why)
  })
})

describe('unwritable files are reported before anything runs', () => {
  const file = join(folder, 'in-the-way')
  writeFileSync(file, '')

  test.each([
    [['phase-locked-kill', '--report', file], 'a file has that name: choose another directory'],
    [['partition', '--report', join(file, 'below')], 'choose another directory'],
    [['all', '--write', join(folder, 'nowhere.md')], 'cannot write the table into'],
    [['all', '--write', file], 'for the table: add both lines'],
  ])('%j', async (words, why) => {
    expect(await sim(...words)).toBe('configuration')
    expect(terminal.errors).toHaveLength(1)
    expect(terminal.errors[0]).toContain(why)
    expect(terminal.printed).toEqual([])
  })
})

test('list prints the studies, and then every scenario', async () => {
  expect(await sim('list')).toBe('ok')
  const text = terminal.printed.join('\n')
  expect(text).toMatch(/^.*Studies.*\n {2}partition /)
  for (const { name } of SCENARIOS) expect(text).toContain(`  ${name} `)
})

test('the command without arguments prints help', async () => {
  expect(await sim()).toBe('ok')
  expect(terminal.printed.join('\n')).toContain('Usage: npm run sim --')
})

test('`weir sim` is the same command', async () => {
  expect(await run(['sim', 'phase-locked-kill', '--seed', '2', '--json'], terminal)).toBe('ok')
  const { repeat } = JSON.parse(terminal.printed[0] ?? '')
  expect(repeat).toBe('weir sim phase-locked-kill --seed 2')
  await run(['sim', '--help'], terminal)
  expect(terminal.printed.join('\n')).toContain('Usage: weir sim')
})

test('a log shows progress once a minute', () => {
  vi.useFakeTimers({ toFake: ['performance'] })
  try {
    const lines: string[] = []
    const screen = logDisplay((line) => lines.push(line))
    for (let second = 1; second <= 150; second++) {
      vi.advanceTimersByTime(1_000)
      screen.show(`${second} s`)
    }
    screen.clear()
    expect(lines).toEqual(['60 s\n', '120 s\n'])
  } finally {
    vi.useRealTimers()
  }
})
