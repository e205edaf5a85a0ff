import type { ChildProcess } from 'node:child_process'
import { mkdirSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { runSecondsIn } from '../../../bench/harness/cpu-time.ts'
import { startWeir } from '../../../bench/harness/weir-process.ts'
import type { ServeAnnouncement } from '../../../src/cli/server/serve-context.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { runsAllCases } from '../../support/main-cases.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

// Rules that change under a running node, the ways in which operators change them.

const { folder, write } = temporaryFolder()
let child: ChildProcess | undefined

afterEach(() => {
  child?.kill('SIGKILL')
  rmSync(folder, { recursive: true, force: true })
  mkdirSync(folder)
})

const isLinux = process.platform === 'linux'

const rulesOf = (rate: string) =>
  `version: 1\nrules:\n  - { name: r, limits: [{ rate: ${rate} }] }\n`

interface Line {
  readonly event: string
  readonly differences?: readonly string[]
  readonly problems?: readonly string[]
}

async function serve(path: string, option = '--rules', rule = 'r', prefix: string[] = []) {
  const flags = [
    ...['serve', '--json', option, path, '--peer-listen', 'none'],
    ...['--listen', '127.0.0.1:0', '--admin', '127.0.0.1:0'],
  ]
  const started = await startWeir<ServeAnnouncement>(flags, prefix)
  child = started.process
  const url = started.announcement.http[0]
  const check = (cost: number) => fetchJson<object>(`${url}/v1/check`, { rule, key: 'alice', cost })
  let linesRead = 0
  /** The next log line of this event, after those of earlier calls. */
  const logged = (event: string) =>
    vi.waitFor(
      () => {
        const lines = started.log.slice(linesRead).map((line) => JSON.parse(line) as Line)
        const at = lines.findIndex((line) => line.event === event)
        const found = lines[at]
        if (found === undefined) throw new Error(`no ${event} in ${JSON.stringify(lines)}`)
        linesRead += at + 1
        return found
      },
      // Starting another thread takes long on a busy machine.
      { timeout: 100_000 },
    )
  const metrics = async () => (await fetch(`${url}/metrics`)).text()
  await logged('started')
  return { check, logged, metrics, process: started.process }
}

test('a file that is written anew counts at once, and keeps what was consumed', async () => {
  const file = write('rules.yaml', rulesOf('100/h'))
  const { check, logged, metrics } = await serve(file)
  expect(await check(40)).toMatchObject({ limit: 100, remaining: 60 })

  writeFileSync(file, rulesOf('50/h'))
  const { differences } = await logged('rules_changed')
  expect(differences).toEqual([expect.stringContaining('100/h')])
  expect(await check(0)).toMatchObject({ limit: 50, remaining: 10 })
  expect(await metrics()).toMatch(/rate_limiter_config_reloads_total\{result="changed"\} 1/)
})

test('a bad file keeps the old rules, says where, and is counted; SIGHUP reads again', async () => {
  const file = write('rules.yaml', rulesOf('100/h'))
  const { check, logged, metrics, process } = await serve(file)

  writeFileSync(file, rulesOf('100/fortnight'))
  const { problems } = await logged('rules_refused')
  expect(problems?.join('\n')).toContain(`${file}:3:`)
  expect(await check(1)).toMatchObject({ limit: 100, remaining: 99 })
  expect(await metrics()).toMatch(/rate_limiter_config_last_reload_successful 0/)

  rmSync(file)
  await logged('rules_refused')
  expect(await check(1)).toMatchObject({ limit: 100, remaining: 98 })

  symlinkSync(file, file)
  await logged('rules_refused')
  expect(await check(1)).toMatchObject({ limit: 100, remaining: 97 })
  rmSync(file)

  writeFileSync(file, rulesOf('200/h'))
  await logged('rules_changed')
  process.kill('SIGHUP')
  await logged('rules_unchanged')
  expect(await metrics()).toMatch(/rate_limiter_config_last_reload_successful 1/)
  expect(await check(0)).toMatchObject({ limit: 200 })
})

test('another thread reads a file with many overrides', async () => {
  const file = join(folder, 'rules.yaml')
  const override = (key: string, rate: string) =>
    `  - { rule: r, key: ${key}, limits: [{ rate: ${rate} }] }\n`
  const customers = Array.from({ length: 1_500 }, (_, number) => `customer-${number}`)
  const overrides = (rate: string) => customers.map((key) => override(key, rate)).join('')
  const rules = (rate: string) =>
    `${rulesOf('100/h')}overrides:\n${override('alice', rate)}${overrides('9/h')}`
  writeFileSync(file, rules('200/d'))
  const { check, logged, process } = await serve(file)
  expect(await check(1)).toMatchObject({ limit: 200, remaining: 199 })

  const before = isLinux ? cpuTimes(process.pid) : undefined
  writeFileSync(file, rules('300/d'))
  expect((await logged('rules_changed')).differences).toEqual([
    'override of r for "alice": limits 200/d burst 200 -> 300/d burst 300',
  ])
  expect(await check(1)).toMatchObject({ limit: 300, remaining: 298 })
  if (before !== undefined) {
    const after = cpuTimes(process.pid)
    expect(after.first - before.first).toBeLessThan((after.all - before.all) / 2)
  }

  writeFileSync(file, `${rules('300/d')}${override('bob', '1/fortnight')}`)
  const { problems } = await logged('rules_refused')
  expect(problems).toEqual([expect.stringContaining(`${file}:1506:`)])
  expect(await check(1)).toMatchObject({ limit: 300, remaining: 297 })
})

// A third of the overrides and of the heap that a node has in a container with 512 MB.
if (runsAllCases()) {
  test.skipIf(process.platform === 'win32')(
    'a file with 60,000 overrides needs little memory, also with a mistake in each',
    async () => {
      const file = join(folder, 'rules.yaml')
      const numbers = Array.from({ length: 60_000 }, (_, number) => number)
      const rules = (rate: string, property = 'limits') => {
        const line = (number: number) =>
          `  - { rule: r, key: customer-${number}, ${property}: [{ rate: ${(number % 9) + 1}/s }] }\n`
        const alice = `  - { rule: r, key: alice, limits: [{ rate: ${rate} }] }\n`
        return `${rulesOf('100/h')}overrides:\n${alice}${numbers.map(line).join('')}`
      }
      writeFileSync(file, rules('200/d'))
      const smallHeap = ['env', 'NODE_OPTIONS=--max-old-space-size=80']
      const { check, logged } = await serve(file, '--rules', 'r', smallHeap)
      expect(await check(0)).toMatchObject({ limit: 200 })
      writeFileSync(file, rules('300/d'))
      await logged('rules_changed')
      expect(await check(0)).toMatchObject({ limit: 300 })
      writeFileSync(file, rules('400/d', 'limit'))
      await logged('rules_refused')
      expect(await check(0)).toMatchObject({ limit: 300 })
    },
  )

  test('a large JSON file whose overrides have expired is read', async () => {
    const file = join(folder, 'rules.yaml')
    const overrides = Array.from({ length: 60_000 }, (_, number) => {
      return {
        rule: 'r',
        key: `${number}`,
        limits: [{ rate: '1/s' }],
        expires: '2024-01-01T00:00:00Z',
      }
    })
    const rules = (rate: string) => {
      return JSON.stringify({ version: 1, rules: [{ name: 'r', limits: [{ rate }] }], overrides })
    }
    writeFileSync(file, rulesOf('100/h'))
    const { check, logged } = await serve(file)
    writeFileSync(file, rules('200/h'))
    expect(await logged('rules_warning')).toMatchObject({ place: expect.stringMatching(/:1:\d+/) })
    await logged('rules_changed')
    expect(await check(0)).toMatchObject({ limit: 200 })
  })
}

/** Processor time in seconds of the first thread of a process, and of all its threads. */
function cpuTimes(pid = 0): { readonly first: number; readonly all: number } {
  const first = runSecondsIn(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, 'utf8'))
  const [, fields = ''] = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')
  // User and system time in hundredths of a second. Includes threads that have ended.
  const [user, system] = fields.split(' ').slice(11, 13).map(Number) as [number, number]
  return { first, all: (user + system) / 100 }
}

test('a ConfigMap is a link that is swapped beside the file', async () => {
  const version = (name: string, rate: string) => {
    write(`${name}/rules.yaml`, rulesOf(rate))
  }
  version('..2026_01', '100/h')
  symlinkSync('..2026_01', join(folder, '..data'))
  symlinkSync('..data/rules.yaml', join(folder, 'rules.yaml'))
  const { check, logged } = await serve(join(folder, 'rules.yaml'))
  expect(await check(1)).toMatchObject({ limit: 100 })

  version('..2026_02', '300/h')
  symlinkSync('..2026_02', join(folder, '..data_tmp'))
  renameSync(join(folder, '..data_tmp'), join(folder, '..data'))
  await logged('rules_changed')
  expect(await check(1)).toMatchObject({ limit: 300, remaining: 298 })
})

test('a file that is in another folder counts when it is written, replaced, or there again', async () => {
  const file = join(folder, 'rules.yaml')
  const target = write('elsewhere/mine.yaml', rulesOf('100/h'))
  symlinkSync(target, file)
  const { check, logged } = await serve(file)

  writeFileSync(target, rulesOf('200/h'))
  await logged('rules_changed')
  expect(await check(0)).toMatchObject({ limit: 200 })

  writeFileSync(`${target}.new`, rulesOf('300/h'))
  renameSync(`${target}.new`, target)
  await logged('rules_changed')
  expect(await check(0)).toMatchObject({ limit: 300 })

  rmSync(target)
  await logged('rules_refused')
  writeFileSync(target, rulesOf('400/h'))
  await logged('rules_changed')
  expect(await check(0)).toMatchObject({ limit: 400 })
})

test('the limits for gateways are in a folder, whose links are swapped or files written', async () => {
  const version = (name: string, requests: number) => {
    const limit = `rate_limit: { unit: hour, requests_per_unit: ${requests} }`
    write(`${name}/a.yaml`, `domain: d\ndescriptors: [{ key: k, ${limit} }]\n`)
  }
  version('..2026_01', 100)
  symlinkSync('..2026_01', join(folder, '..data'))
  symlinkSync('..data/a.yaml', join(folder, 'a.yaml'))
  const { check, logged } = await serve(folder, '--rls-config', 'd.k.hour')
  expect(await check(1)).toMatchObject({ limit: 100 })

  version('..2026_02', 300)
  symlinkSync('..2026_02', join(folder, '..data_tmp'))
  renameSync(join(folder, '..data_tmp'), join(folder, '..data'))
  await logged('rules_changed')
  expect(await check(1)).toMatchObject({ limit: 300, remaining: 298 })

  writeFileSync(join(folder, 'b.yaml'), 'domain: d\n')
  const { problems } = await logged('rules_refused')
  expect(problems?.join('\n')).toContain(`${join(folder, 'b.yaml')}:1:9 domain "d" is already`)
})
