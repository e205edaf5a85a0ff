import { spawnSync } from 'node:child_process'
import { dirname } from 'node:path/posix'
import { describe, expect, test } from 'vitest'
import { parse } from 'yaml'
import { GOSSIP_INTERVAL_MS } from '../../cluster/timing.ts'
import { loadConfiguration } from '../../src/cli/server/configuration.ts'
import { createLimit } from '../../src/core/limiter/limit.ts'
import { parseRules } from '../../src/rules/loading/load.ts'
import { readRepositoryFile } from './read-file.ts'

// Quick checks of the files for Docker. test/e2e/packaging/compose.release.test.ts builds the image and runs
// it.

interface Service {
  readonly image: string
  readonly environment: Readonly<Record<string, string>>
  readonly ports: readonly string[]
  readonly mem_limit: string
  readonly stop_grace_period: string
}

const RULES_FILE = './deploy/rules.yaml'
const compose = parse(readRepositoryFile('docker-compose.yml'), { merge: true })
const services: [string, Service][] = Object.entries(compose.services)
const dockerfile = readRepositoryFile('deploy/Dockerfile')
const imageVariables = Object.fromEntries(
  Array.from(dockerfile.matchAll(/\b(WEIR_\w+)=(\S+)/g), ([, name, value]) => [name, value]),
)
const nodes = services.filter(([, { image }]) => image === 'weir:local')
const names = nodes.map(([name]) => name)

/** What a node needs besides its tables: itself, its heap under load, and the health check. */
const PROCESS_BYTES = 256 * 1024 ** 2

/** The formula for `keysMax` in src/compose/options/option-table.ts. */
function tableBytes(keysMax: number): number {
  const rowBytes = parseRules(readRepositoryFile(RULES_FILE), RULES_FILE).coreRules.flatMap(
    ({ limits }) => [
      40,
      ...limits.map((policy) => 20 + 4 * createLimit(policy, GOSSIP_INTERVAL_MS).slices),
    ],
  )
  return keysMax * rowBytes.reduce((sum, bytes) => sum + bytes, 0)
}

describe.each(nodes)('the node %s of the compose file', (name, service) => {
  const variables = { ...imageVariables, ...service.environment }
  const { options, warnings } = loadConfiguration({ flags: {}, variables })

  test('has options that exist and fit its mounts, its ports and the other nodes', () => {
    expect(warnings).toEqual([])
    expect(options).toMatchObject({
      name,
      listen: ['0.0.0.0:8080'],
      admin: expect.stringMatching(/^127\.0\.0\.1:/),
      waitForSeeds: true,
      peerListen: '0.0.0.0:4001',
      advertise: [`${name}:4001`],
      seeds: names.map((node) => `${node}:4001`),
    })
    expect(service).toMatchObject({
      ports: [expect.stringMatching(/:8080$/)],
      volumes: [
        `${name}:${options.dataDir}`,
        `${dirname(RULES_FILE)}:${dirname(options.rules ?? '')}:ro`,
      ],
      secrets: [options.secretFile, options.dataTokenFile].map((path) =>
        path?.replace('/run/secrets/', ''),
      ),
    })
  })

  test('has memory for its keys, and time to hand them over', () => {
    const bytes = Number.parseInt(service.mem_limit, 10) * 1024 ** 2
    expect(service.mem_limit).toMatch(/^\d+m$/)
    expect(tableBytes(options.keysMax) + PROCESS_BYTES).toBeLessThanOrEqual(bytes)
    expect(Number.parseInt(service.stop_grace_period, 10)).toBeGreaterThan(20)
  })
})

describe('the files for Docker', () => {
  test('have three nodes', () => {
    expect(names).toEqual(['weir-1', 'weir-2', 'weir-3'])
  })

  test('have an image that starts only with credentials or the choice to need none', () => {
    const load = (more: object) => () =>
      loadConfiguration({ flags: {}, variables: { ...imageVariables, WEIR_RULES: 'a', ...more } })
    expect(load({})).toThrow(/data_token_missing/)
    expect(load({ WEIR_DATA_TOKEN_FILE: 'a' })).not.toThrow()
    expect(load({ WEIR_OPEN_ACCESS: 'true' })).not.toThrow()
  })

  test('have no configs, which older versions of Compose do not mount', () => {
    expect(Object.keys(compose)).not.toContain('configs')
    for (const [, service] of services) expect(service).not.toHaveProperty('configs')
  })

  test.each(services)('give %s no rights and no public port', (_, service) => {
    expect(service).toMatchObject({
      image: expect.stringMatching(/^weir:local$|:v?\d+\.\d+\.\d+$/),
      restart: 'unless-stopped',
      read_only: true,
      cap_drop: ['ALL'],
      security_opt: ['no-new-privileges:true'],
    })
    expect(service).not.toHaveProperty('privileged')
    expect(service.ports.filter((port) => !port.startsWith('127.0.0.1:'))).toEqual([])
  })

  test('publish each port once', () => {
    const ports = services.flatMap(([, service]) => service.ports.map((it) => it.split(':')[1]))
    expect(new Set(ports).size).toBe(ports.length)
  })

  test('send the builder what it copies, and nothing else', () => {
    const copied = Array.from(
      dockerfile.matchAll(/^COPY (?!--from)(.+) \S+$/gm),
      ([, words = '']) => words.split(' '),
    )
    const lines = readRepositoryFile('.dockerignore').split('\n')
    const rules = lines.filter((line) => line !== '' && !line.startsWith('#'))
    const sent = [...new Set(copied.flat())].map((path) => `!${path}`)
    expect([rules[0], ...rules.slice(1).sort()]).toEqual(['*', ...sent.sort()])
  })

  test('send the builder all scripts that it runs', () => {
    const importsOf = (path: string): readonly string[] => {
      const names = readRepositoryFile(path).matchAll(/from '\.\/(.+\.mjs)'/g)
      return [path, ...[...names].flatMap(([, name]) => importsOf(`scripts/${name}`))]
    }
    for (const path of importsOf('scripts/bundle.mjs')) expect(dockerfile).toContain(` ${path} `)
  })

  test.each(['cluster-key', 'data-token'])('keep the %s out of the history', (name) => {
    const { file } = compose.secrets[name]
    expect(spawnSync('git', ['check-ignore', '--quiet', '--no-index', file]).status).toBe(0)
  })
})
