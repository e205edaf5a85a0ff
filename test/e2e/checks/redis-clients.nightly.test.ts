import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { findProgram } from '../../../bench/harness/program.ts'
import { example } from '../../support/manual/page-examples.ts'
import { RealCluster } from '../../support/processes/real-cluster.ts'
import { REDIS_PROGRAMS } from '../../support/redis/redis-programs.ts'

// Clients of other projects ask a real node. Each says other things before its first command.

const TOKEN = 'c0ffee'.repeat(6)
const RULES = example('docs/applications/redis.md', 'yaml')

let cluster: RealCluster
let port: number
/** Of a node without a token. */
let openPort: number
beforeAll(async () => {
  cluster = new RealCluster()
  await cluster.prepare(RULES)
  const tokenFile = join(cluster.folder, 'redis.token')
  writeFileSync(tokenFile, TOKEN)
  const flags = ['--redis', '127.0.0.1:0', '--redis-token-file', tokenFile]
  const { redis = '' } = await cluster.launch('n1', [], flags)
  port = Number(new URL(redis).port)
  const open = await cluster.launch('n2', [], ['--redis', '127.0.0.1:0'])
  openPort = Number(new URL(open.redis ?? '').port)
})
afterAll(() => cluster.stop())

describe.each(REDIS_PROGRAMS)('$name', (program) => {
  const found = program.install()
  afterAll(() => program.remove?.())

  test('authenticates, checks a key, and sends pipelines and transactions', ({ skip }) => {
    if (found !== true) return skip(found)
    const output = program.run(port, TOKEN)
    expect(output).toMatch(/^\[\[.*\]\]\n$/)
    expect(JSON.parse(output)).toEqual([
      [0, 16, 15, -1, 2],
      [0, 16, 14, -1, 4],
      [0, 16, 13, -1, 6],
      [0, 16, 12, -1, 8],
    ])
  })

  test('runs its example of the manual', ({ skip }) => {
    if (found !== true) return skip(found)
    expect(program.runExample(openPort)).toBe('0\n')
  })

  test('reports a wrong password', ({ skip }) => {
    if (found !== true) return skip(found)
    expect(program.run(port, 'wrong')).toMatch(/WRONGPASS|invalid token/)
  })
})

describe('the programs of Redis', () => {
  const found = findProgram('redis-cli', '--version', 'redis-tools')
  const run = (command: string, words: readonly string[], input = '') => {
    const all = ['-p', `${port}`, '-a', TOKEN, ...words]
    const { stdout, stderr } = spawnSync(command, all, { encoding: 'utf8', input, timeout: 60_000 })
    return { stdout, stderr: stderr.replace(/^Warning: Using a password.*\n/, '') }
  }

  test.for(['-2', '-3'])('redis-cli %s', (version, { skip }) => {
    if (found !== true) return skip(found)
    const words = ['CL.THROTTLE', `cli${version}`, '15', '30', '60']
    expect(run('redis-cli', [version, ...words])).toEqual({
      stdout: '0\n16\n15\n-1\n2\n',
      stderr: '',
    })
    const lines = `${words.join(' ')}\nPING\n`
    expect(run('redis-cli', [version], lines).stdout).toBe('0\n16\n14\n-1\n4\nPONG\n')
  })

  test('redis-benchmark with a pipeline of 16', ({ skip }) => {
    if (found !== true) return skip(found)
    const words = ['-n', '50000', '-P', '16', '-r', '1000', '--csv']
    const command = ['CL.THROTTLE', 'key:__rand_int__', '15', '30', '60']
    const { stdout, stderr } = run('redis-benchmark', [...words, ...command])
    expect(stderr).toBe('')
    expect(stdout.trim().split('\n').at(-1)).toMatch(
      /^"CL\.THROTTLE key:__rand_int__ 15 30 60","[1-9]/,
    )
  })
})
