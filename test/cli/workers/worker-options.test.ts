import { describe, expect, it } from 'vitest'
import { formatOption } from '../../../src/base/options/option-text.ts'
import { loadConfiguration, OptionsError } from '../../../src/cli/server/configuration.ts'
import { restartDelayMs } from '../../../src/cli/workers/worker.ts'
import { createWorkerOptions, localSeed } from '../../../src/cli/workers/worker-options.ts'
import {
  OPTION_NAMES,
  type ServerOptions,
  WORKERS_MAX,
} from '../../../src/compose/options/option-table.ts'

type Flags = Readonly<Record<string, string>>

function optionsOf(flags: Flags): ServerOptions {
  const all = { rules: 'rules.yaml', name: 'a', workers: '3', ...flags }
  return loadConfiguration({
    flags: all,
    variables: 'seeds' in flags ? { WEIR_SECRET: 'a'.repeat(64) } : {},
  }).options
}

function problemOf(flags: Flags): string {
  try {
    optionsOf(flags)
  } catch (error) {
    if (error instanceof OptionsError) return error.message
    throw error
  }
  return ''
}

function workerValues<K extends keyof ServerOptions>(name: K, flags: Flags): ServerOptions[K][] {
  return createWorkerOptions(optionsOf(flags)).map((worker) => worker[name])
}

describe('workers', () => {
  it('are named after their host with a number', () => {
    expect(workerValues('name', {})).toEqual(['a-1', 'a-2', 'a-3'])
  })

  it('are single nodes that share the addresses for checks', () => {
    const listen = '127.0.0.1:8080,unix:/run/weir.sock'
    expect(workerValues('workers', {})).toEqual([1, 1, 1])
    expect(new Set(workerValues('listen', { listen }).map(String))).toEqual(new Set([listen]))
  })

  it('wait for the seeds of their host, but not for each other', () => {
    expect(workerValues('waitForSeeds', { seeds: 'b:4001' })).toEqual([true, true, true])
    expect(workerValues('waitForSeeds', {})).toEqual([false, false, false])
  })

  it('use consecutive ports from the configured one on', () => {
    expect(workerValues('admin', { admin: '[::1]:9090' })).toEqual([
      '[::1]:9090',
      '[::1]:9091',
      '[::1]:9092',
    ])
    expect(workerValues('peerListen', { peerListen: '127.0.0.1:4001' })).toEqual([
      '127.0.0.1:4001',
      '/ip4/127.0.0.1/tcp/4002',
      '/ip4/127.0.0.1/tcp/4003',
    ])
    const everywhere = { peerListen: ':4001', secretFile: 'secret.key' }
    expect(workerValues('peerListen', everywhere)).toEqual([':4001', ':4002', ':4003'])
    expect(problemOf({ ...everywhere, listen: '[::1]:4002' })).toContain('needs port 4002')
    const advertise = 'weir-1.example:65533,/dns4/b/tcp/1'
    expect(workerValues('advertise', { advertise })[2]).toEqual([
      '/dns/weir-1.example/tcp/65535',
      '/dns4/b/tcp/3',
    ])
  })

  it('each use a free port if the configured port is 0', () => {
    expect(workerValues('admin', { admin: '127.0.0.1:0' })).toEqual(Array(3).fill('127.0.0.1:0'))
    expect(workerValues('peerListen', { peerListen: '127.0.0.1:0' })[2]).toBe('127.0.0.1:0')
  })

  it('each have their own admin socket', () => {
    expect(workerValues('admin', { admin: 'unix:/run/weir/admin.sock' })).toEqual([
      'unix:/run/weir/admin.sock',
      'unix:/run/weir/admin-2.sock',
      'unix:/run/weir/admin-3.sock',
    ])
  })

  it('have separate data folders, the first one that of a host without workers', () => {
    expect(workerValues('dataDir', { dataDir: 'data' })).toEqual([
      'data',
      'data/worker-2',
      'data/worker-3',
    ])
    expect(workerValues('dataDir', {})).toEqual([null, null, null])
  })

  it('use the configured seeds, but only the first uses multicast', () => {
    const seeds = ['b:4001', 'mdns', 'srv:_weir._tcp.example.com']
    expect(workerValues('seeds', { seeds: seeds.join() })).toEqual([
      seeds,
      ['b:4001', 'srv:_weir._tcp.example.com'],
      ['b:4001', 'srv:_weir._tcp.example.com'],
    ])
  })

  it('get all their options as flags', () => {
    const written = optionsOf({
      workers: '1',
      listen: '127.0.0.1:0,unix:/w',
      seeds: 'a:1,mdns',
      copies: '3',
      trustedProxies: 'none',
      mode: 'shadow',
      dataDir: 'data',
      peerListen: '[::1]:0',
    })
    const flags = Object.fromEntries(
      OPTION_NAMES.map((name) => [name, formatOption(written[name])]),
    )
    expect(loadConfiguration({ flags, variables: { WEIR_FANOUT: '7' } }).options).toEqual(written)
  })
})

describe('the address of a worker for the others of its host', () => {
  const announced = ['/ip4/10.0.0.7/tcp/4002/p2p/x', '/ip4/192.168.0.7/tcp/4002/p2p/x']
  const seedOf = (flags: Flags) => localSeed(optionsOf(flags), announced)
  const secretFile = 'secret.key'

  it('is its announced address', () => {
    expect(seedOf({})).toBe(announced[0])
  })

  it('is its listen address, if it advertises another one', () => {
    const advertise = 'outside.example:4001'
    expect(seedOf({ advertise, secretFile, peerListen: '0.0.0.0:4001' })).toBe(
      '/ip4/127.0.0.1/tcp/4001',
    )
    expect(seedOf({ advertise, secretFile, peerListen: ':4001' })).toBe('/ip4/127.0.0.1/tcp/4001')
    expect(seedOf({ advertise, secretFile, peerListen: '[::]:4001' })).toBe('/ip6/::1/tcp/4001')
    expect(seedOf({ advertise, secretFile, peerListen: '10.1.1.1:4001' })).toBe(
      '/ip4/10.1.1.1/tcp/4001',
    )
  })
})

const seedsOf = (count: number) => Array.from({ length: count }, (_, at) => `h${at}:1`).join()

const errors: [what: string, flags: Flags, message: string][] = [
  ['none', { workers: '0' }, `--workers: "0" must be a whole number from 1 to ${WORKERS_MAX}`],
  ['too many', { workers: '17' }, '--workers: "17" must be a whole number from 1 to 16'],
  ['in words', { workers: 'all' }, '--workers: "all" must be a whole number from 1 to 16'],
  ['without a peer address', { peerListen: 'none' }, '--workers: workers form a cluster'],
  [
    'with too long a name',
    { name: 'n'.repeat(63) },
    'is too long for the suffixes -1 to -3: use at most 62 characters',
  ],
  [
    'with too high a port',
    { admin: '127.0.0.1:65534' },
    '--admin: 3 workers need 3 ports from 65534 on: use port 65533 or lower',
  ],
  [
    'with too many seeds',
    { seeds: seedsOf(63) },
    '--seeds: 63 seeds and 2 other workers are too many: give at most 62',
  ],
  [
    'on the port of the data server',
    { listen: '127.0.0.1:9092' },
    '--admin: worker 3 needs port 9092, which --listen also uses: keep 3 consecutive ports free',
  ],
  [
    'on the port for gateways',
    { rls: '127.0.0.1:9091' },
    '--admin: worker 2 needs port 9091, which --rls also uses: keep 3 consecutive ports free',
  ],
  [
    'on the port for Redis clients',
    { redis: '127.0.0.1:9091' },
    '--admin: worker 2 needs port 9091, which --redis also uses: keep 3 consecutive ports free',
  ],
  [
    'on the port of another worker',
    { peerListen: '127.0.0.1:9089' },
    '--peer-listen: worker 2 needs port 9090, which --admin also uses',
  ],
]

describe('invalid workers', () => {
  it.each(errors)('%s', (_, flags, message) => {
    expect(problemOf(flags)).toContain(message)
  })

  it('are no error with --workers 1', () => {
    for (const [, flags] of errors.slice(3)) expect(problemOf({ ...flags, workers: '1' })).toBe('')
  })

  it('are one more than the largest valid values', () => {
    const name = 'n'.repeat(62)
    expect(problemOf({ name, admin: '127.0.0.1:65533', seeds: seedsOf(62) })).toBe('')
    // The same port on another address is free.
    expect(problemOf({ listen: '127.0.0.2:9092' })).toBe('')
  })
})

it('the restart delay of a failing worker grows up to 30 s', () => {
  expect([1, 2, 3, 6, 7, 8, 2_000].map(restartDelayMs)).toEqual([
    ...[500, 1_000, 2_000, 16_000, 30_000, 30_000, 30_000],
  ])
})
