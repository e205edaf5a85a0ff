import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, type TestContext, test, vi } from 'vitest'
import { findProgram } from '../../../bench/harness/program.ts'
import { slowClockVariables } from '../../../bench/harness/slow-clocks.ts'
import { root } from '../../../bench/harness/weir-process.ts'
import { type Day, PHASES, type PhaseName } from '../../../bench/scenarios/sidecars/day.ts'
import { parseDayFlags } from '../../../bench/scenarios/sidecars/day-flags.ts'
import { missingNetworkTools } from '../../chaos/network-links.ts'

const run = promisify(execFile)

async function benchDay(flags: string, { skip, signal }: TestContext) {
  const missing = missingNetworkTools()
  skip(missing !== undefined, missing)
  const args = [join(root, 'dist/bench/scenarios/sidecars/main.js'), '--json', ...flags.split(' ')]
  const running = run(process.execPath, args, { signal })
  running.child.stderr?.pipe(process.stdout)
  const { stdout, stderr } = await running
  return { day: JSON.parse(stdout) as Day<PhaseName>, report: stderr }
}

function needFaketime({ skip }: TestContext): void {
  const found = findProgram('faketime', '--version')
  skip(found !== true, String(found))
}

test('six pods play the whole day, and orderly changes lose no count', async (context) => {
  const flags = '--pods 6 --step 3 --rules exact --load 50 --sticky 2 --calm 2 --outage 6'
  const { day, report } = await benchDay(`${flags} --ending 4`, context)
  expect(Object.keys(day)).toEqual(PHASES)
  for (const [name, phase] of Object.entries(day)) {
    expect(report).toContain(`| ${name} `)
    expect(phase.pods, name).toBe(name === 'scale-in' ? 3 : 6)
    expect(phase.quotas, name).toBeGreaterThan(0)
    expect(phase.processorSeconds, name).toBeGreaterThan(0)
    expect(phase.podMegabytes, name).toBeGreaterThan(20)
    expect(phase.busyPercent, name).toBeGreaterThan(0)
  }
  // The old pods' time to end, and the calm time.
  expect(day['scale-in'].seconds).toBeGreaterThan(4 + 2)
  for (const name of ['scale-out', 'steady', 'deployment', 'scale-in'] as const)
    expect(day[name].wrongQuotas, name).toBe(0)
  for (const name of ['split', 'zone-lost'] as const)
    expect(day[name].inexactPercent, name).toBeGreaterThan(day.steady.inexactPercent)
  expect(day.deployment.logLines).toBeGreaterThan(day.steady.logLines)
  // Another pod owns five of six keys.
  expect(day.steady.waitedPercent).toBeGreaterThan(50)
}, 400_000)

test('with slow clocks and the recommended rules, few checks of a steady fleet wait', async (context) => {
  needFaketime(context)
  const startMs = performance.now()
  const { day } = await benchDay('--pods 3 --phases steady --load 50 --calm 1 --slow 3', context)
  expect(Object.keys(day)).toEqual(['steady'])
  // Before the phase, the first pod waits over 9 s for seeds, and the fleet rests for 3 s.
  expect(performance.now() - startMs).toBeGreaterThan(3 * 1_000 * (day.steady.seconds + 12))
  expect(day.steady).toMatchObject({ wrongQuotas: 0, refusedPercent: { usual: 0, sticky: 0 } })
  // With exact rules, two of three would wait.
  expect(day.steady.waitedPercent).toBeLessThan(33)
}, 200_000)

test('timers and both clocks are slow, and a later process has the same time', async (context) => {
  needFaketime(context)
  const variables = slowClockVariables(5)
  if (typeof variables === 'string') throw new Error(variables)
  const script = `const [wall, steady] = [Date.now(), performance.now()]
    setTimeout(() => {
      const before = Date.now()
      const child = Number(child_process.execFileSync(process.execPath, ['-p', 'String(Date.now())']))
      const passed = [Date.now() - wall, performance.now() - steady]
      console.log(JSON.stringify({ passed, times: [before, child, Date.now()] }))
    }, 400)`
  const startMs = performance.now()
  const { stdout } = await run(process.execPath, ['-e', script], {
    env: { ...process.env, ...variables },
  })
  const { passed, times } = JSON.parse(stdout) as Record<'passed' | 'times', number[]>
  expect(Math.min(...passed)).toBeGreaterThanOrEqual(400)
  expect(Math.max(...passed)).toBeLessThan((performance.now() - startMs) / 5)
  expect(times).toEqual(times.toSorted((one, other) => one - other))
})

test('without faketime, the message names its package', () => {
  vi.stubEnv('PATH', import.meta.dirname)
  onTestFinished(() => void vi.unstubAllEnvs())
  expect(slowClockVariables(5)).toContain('apt install faketime')
})

test.each([
  ['--pods 2', '--pods 2: use a whole number from 3 to 254'],
  ['--step 0', '--step 0: use a whole number from 1 to 24'],
  ['--slow fast', '--slow fast: use a whole number'],
  ['--phases steady,lunch', '--phases lunch: choose from scale-out, steady'],
  ['--rules loose', '--rules loose: choose from recommended, exact'],
  ['--program nothing.js', 'there is no such file'],
  ['--pods 109', 'this day starts 256 pods'],
])('%s is refused', (flags, message) => {
  expect(() => parseDayFlags(flags.split(' '))).toThrow(message)
})
