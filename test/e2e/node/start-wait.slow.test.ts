import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { copyFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { afterEach, describe, expect, test } from 'vitest'
import { freePort, freePorts } from '../../../bench/harness/program.ts'
import { WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'
import { writePreSharedKey } from '../../../src/cli/commands/keygen.ts'
import { PROOF_MS } from '../../../src/runtime/cluster/keyring/unproven-key.ts'
import { createClient } from '../../../src/sdk/client/index.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { clusterOf, RealCluster, reachedMembers } from '../../support/processes/real-cluster.ts'
import { endNode, stopProcess, within } from '../../support/processes/real-node.ts'
import { readMetric } from '../../support/telemetry/metric-values.ts'

// With `--start-wait-ms`, nothing that is wrong with Weir keeps the application beside it from starting.

const RULES = `version: 1
rules:
  - name: quota
    limits: [{ rate: 10/12h }]
`
const LONG_WAIT = ['--start-wait-ms', '600000']
const NO_WAIT = ['--start-wait-ms', '0']

let cluster: RealCluster
const children: ChildProcess[] = []

async function prepare(rules = RULES): Promise<void> {
  cluster = new RealCluster()
  await cluster.prepare(rules)
}

afterEach(async () => {
  await Promise.all(children.splice(0).map((child) => stopProcess(child, 'SIGKILL')))
  await cluster.stop()
})

interface Sidecar {
  readonly url: string
  readonly admin: string
  readonly probes: string
  readonly log: string[]
  readonly process: ChildProcess
}

/** Resolves when anything answers, which may be a node that cannot start. Later flags replace earlier ones. */
async function launch(flags: readonly string[]): Promise<Sidecar> {
  const [listen, admin, probes] = (await freePorts(Array(3).fill('127.0.0.1'))).map(
    (port) => `127.0.0.1:${port}`,
  )
  const args = [
    ...['serve', '--name', 'sidecar', '--rules', cluster.rulesFile, '--wait-for-seeds', 'true'],
    ...['--listen', `${listen}`, '--admin', `${admin}`, '--rls-metrics', `${probes}`],
    ...['--peer-listen', '127.0.0.1:0', '--secret-file', cluster.secretFile, ...flags],
  ]
  const child = spawn(process.execPath, [WEIR_COMMAND, ...args], {
    stdio: ['ignore', 'ignore', 'pipe'],
  })
  children.push(child)
  const log: string[] = []
  createInterface({ input: child.stderr }).on('line', (line) => log.push(line))
  await answers(`http://${probes}/livez`, 200)
  return {
    url: `http://${listen}`,
    admin: `http://${admin}`,
    probes: `http://${probes}`,
    log,
    process: child,
  }
}

function statusOf(url: string): Promise<number | undefined> {
  return fetch(url).then(
    ({ status }) => status,
    () => undefined,
  )
}

async function answers(url: string, status: number): Promise<void> {
  await within(PATIENCE_MS, async () => (await statusOf(url)) === status, 100)
}

function doctor(
  { admin }: Sidecar,
  ...flags: string[]
): Promise<{ code: unknown; output: string }> {
  return new Promise((resolve) => {
    execFile(
      process.execPath,
      [WEIR_COMMAND, 'doctor', '--admin', admin, ...flags],
      (error, output) => resolve({ code: error?.code ?? 0, output }),
    )
  })
}

async function causeOf({ probes }: Sidecar): Promise<string | undefined> {
  const metrics = await (await fetch(`${probes}/metrics`)).text()
  return /^rate_limiter_start_problem\{cause="(\w+)"\} 1$/m.exec(metrics)?.[1]
}

/** The metric, the log and `weir doctor` name the cause. */
async function expectProblem(sidecar: Sidecar, cause: string, detail: string): Promise<void> {
  await expect.poll(() => causeOf(sidecar), { timeout: PATIENCE_MS }).toBe(cause)
  const isLogged = (line: string) => line.includes(`"start_problem","cause":"${cause}"`)
  await expect.poll(() => sidecar.log.filter(isLogged)).toEqual([expect.stringContaining(detail)])
  const { code, output } = await doctor(sidecar, '--json')
  expect(code).toBe(7)
  const failed = { check: 'start', result: 'fail', detail: expect.stringContaining(detail) }
  expect(JSON.parse(output)).toContainEqual(expect.objectContaining(failed))
  expect(await statusOf(`${sidecar.probes}/readyz`)).toBe(503)
}

interface Checked {
  readonly allowed: boolean
  readonly remaining: number
  readonly consistency: string
}

function check({ url }: { readonly url: string }, key: string, cost: number): Promise<Checked> {
  return fetchJson(`${url}/v1/check`, { rule: 'quota', key, cost })
}

async function block({ admin }: Sidecar, key: string): Promise<void> {
  const words = [
    'limits',
    'block',
    '--admin',
    admin,
    '--rule',
    'quota',
    '--key',
    key,
    '--until',
    '2h',
  ]
  await promisify(execFile)(process.execPath, [WEIR_COMMAND, ...words])
}

describe('a node that cannot start', () => {
  test('lets onFailure decide, and starts by itself when its rules are corrected', async () => {
    await prepare(RULES.replace('10/12h', '100/mins'))
    const sidecar = await launch(NO_WAIT)
    await expectProblem(sidecar, 'rules', 'rules.yaml:4:')
    expect(await statusOf(`${sidecar.probes}/startupz`)).toBe(200)
    expect((await doctor(sidecar, '--started')).code).toBe(0)
    const client = createClient({ url: sidecar.url, onFailure: 'closed' })
    expect(await client.check({ rule: 'quota', key: 'ada' })).toMatchObject({ allowed: false })

    writeFileSync(cluster.rulesFile, RULES)

    await within(
      PATIENCE_MS,
      async () => (await client.check({ rule: 'quota', key: 'ada' })).allowed,
    )
    await client.close()
    await answers(`${sidecar.probes}/readyz`, 200)
    expect(await causeOf(sidecar)).toBeUndefined()
  })

  test('reads its file of options again', async () => {
    await prepare()
    const config = join(cluster.folder, 'weir.yaml')
    writeFileSync(config, 'startWaitMs: 0\nkeysMax: lots\n')
    const sidecar = await launch(['--config', config])
    await expectProblem(sidecar, 'options', 'weir.yaml:2:')

    writeFileSync(config, 'startWaitMs: 0\nkeysMax: 1000\n')

    await answers(`${sidecar.probes}/readyz`, 200)
  })

  test('names its options if a listener beyond loopback has no credentials', async () => {
    await prepare(RULES)
    const { probes, admin } = await launch([...NO_WAIT, '--rls', '0.0.0.0:0'])

    await answers(`${probes}/readyz`, 503)
    expect(await fetchJson(`${admin}/api/v1/status`)).toMatchObject({
      code: 'not_started',
      detail: expect.stringContaining('data_token_missing'),
    })
  })

  test('shows other machines the cause, but nothing of its files', async () => {
    await prepare(RULES.replace('10/12h', '100/mins'))
    const port = await freePort()
    await launch([...NO_WAIT, '--listen', `0.0.0.0:${port}`, '--open-access'])

    const { code, detail } = await fetchJson<{ code: string; detail: string }>(
      `http://127.0.0.1:${port}/v1/gate`,
    )

    expect({ code, detail }).toEqual({
      code: 'not_started',
      detail: 'the node cannot start (rules): its log says why',
    })
  })

  test('keeps applications waiting until the time is over, and ends at SIGTERM', async () => {
    await prepare('')
    const sidecar = await launch(LONG_WAIT)

    expect(await statusOf(`${sidecar.probes}/startupz`)).toBe(503)
    expect((await doctor(sidecar, '--started')).code).toBe(7)
    expect(await endNode(sidecar, 'SIGTERM')).toBe(0)
  })

  test('answers the probe of a container although its certificate and token file are missing', async () => {
    await prepare()
    const missing = join(cluster.folder, 'missing')
    const env = { WEIR_TLS_CERT: missing, WEIR_TLS_KEY: missing, WEIR_ADMIN_TOKEN_FILE: missing }
    const sidecar = await launch([
      ...NO_WAIT,
      '--tls-cert',
      missing,
      '--tls-key',
      missing,
      '--admin-token-file',
      missing,
    ])
    const WEIR_ADMIN = new URL(sidecar.admin).host

    const probe = promisify(execFile)(process.execPath, [WEIR_COMMAND, 'doctor', '--started'], {
      env: { ...env, WEIR_ADMIN },
    })

    expect((await probe).stdout).toContain('applications may start')
    expect(await causeOf(sidecar)).toBe('files')
  })

  test('recovers also with workers', async () => {
    await prepare('')
    const sidecar = await launch([...NO_WAIT, '--workers', '2'])
    await expectProblem(sidecar, 'rules', 'rules.yaml')

    writeFileSync(cluster.rulesFile, RULES)

    await answers(`${sidecar.url}/readyz`, 200)
    expect(await endNode(sidecar, 'SIGTERM')).toBe(0)
  })
})

describe('a node that cannot join', () => {
  const KEYS = Array.from({ length: 20 }, (_, index) => `user-${index}`)

  /** Takes 4 tokens of each key, and says so. */
  async function limitsAlone(sidecar: Sidecar): Promise<void> {
    expect(await statusOf(`${sidecar.probes}/startupz`)).toBe(200)
    // Until it has given up on its seeds, a joiner answers as a fallback.
    await expect
      .poll(async () => (await check(sidecar, 'probe', 0)).consistency, { timeout: PATIENCE_MS })
      .toBe('partitioned')
    for (const key of KEYS) {
      const answer = await check(sidecar, key, 4)
      expect(answer).toMatchObject({ allowed: true, remaining: 6, consistency: 'partitioned' })
    }
    expect((await check(sidecar, 'user-0', 7)).allowed).toBe(false)
  }

  /** Three nodes, of which two hold each key. Returns their seed. */
  async function startOthers(firstAddress = '127.0.0.1:0'): Promise<string> {
    const first = await cluster.launch('n1', [], ['--copies', '2', '--peer-listen', firstAddress])
    await Promise.all(
      ['n2', 'n3'].map((name) => cluster.launch(name, first.peer, ['--copies', '2'])),
    )
    await within(PATIENCE_MS, async () =>
      (await Promise.all(cluster.live.map(({ url }) => statusOf(`${url}/readyz`)))).every(
        (status) => status === 200,
      ),
    )
    return `${first.peer[0]}`
  }

  async function expectAllUsageCounts(sidecar: Sidecar): Promise<void> {
    await answers(`${sidecar.probes}/readyz`, 200)
    const remaining = (node: { url: string }) =>
      Promise.all(KEYS.map(async (key) => (await check(node, key, 0)).remaining))
    for (const node of [cluster.named('n1'), sidecar])
      await expect.poll(() => remaining(node), { timeout: PATIENCE_MS }).toEqual(KEYS.map(() => 3))
    await expect.poll(() => causeOf(sidecar), { timeout: PATIENCE_MS }).toBeUndefined()
  }

  const takeThree = () => Promise.all(KEYS.map((key) => check(cluster.named('n1'), key, 3)))

  test('limits by itself while its seeds do not answer, and its usage counts when they do', async () => {
    await prepare()
    const seed = `127.0.0.1:${await freePort()}`
    const sidecar = await launch([...NO_WAIT, '--copies', '2', '--seeds', seed])
    await expectProblem(sidecar, 'peers', 'no other node answers')
    await limitsAlone(sidecar)

    await startOthers(seed)
    await takeThree()

    await expectAllUsageCounts(sidecar)
  })

  test.for([
    ['missing', 'secret', 'own.key'],
    ['different', 'refused', 'the same cluster key'],
  ] as const)(
    'limits by itself while its secret is %s, and its usage counts when it is corrected',
    async ([fault, cause, detail]) => {
      await prepare()
      const seed = await startOthers()
      await takeThree()
      const secretFile = join(cluster.folder, 'own.key')
      if (fault === 'different') await writePreSharedKey(secretFile)
      const flags = ['--copies', '2', '--seeds', seed, '--secret-file', secretFile]
      const sidecar = await launch([...NO_WAIT, ...flags, ...cluster.dataFlags('sidecar')])
      await expectProblem(sidecar, cause, detail)
      await limitsAlone(sidecar)

      copyFileSync(cluster.secretFile, secretFile)

      await expectAllUsageCounts(sidecar)
    },
  )

  test('names DNS as the cause if the name of its seeds does not resolve', async () => {
    await prepare()
    // A label of more than 63 characters is refused without a question to a name server.
    const sidecar = await launch([...NO_WAIT, '--seeds', `${'a'.repeat(64)}.invalid:4001`])

    await expectProblem(sidecar, 'dns', 'does not resolve')
  })
})

describe('a node without the right secret', () => {
  test('keeps its stored counts, and all limits that were set, while its secret is missing', async () => {
    await prepare()
    const data = cluster.dataFlags('sidecar')
    const before = await launch([...NO_WAIT, ...data])
    await answers(`${before.url}/readyz`, 200)
    await check(before, 'ada', 3)
    await block(before, 'bob')
    await endNode(before, 'SIGTERM')
    const secretFile = join(cluster.folder, 'own.key')
    const sidecar = await launch([...NO_WAIT, ...data, '--secret-file', secretFile])
    await expectProblem(sidecar, 'secret', 'own.key')
    await check(sidecar, 'ada', 4)
    expect((await check(sidecar, 'bob', 1)).allowed).toBe(false)
    await block(sidecar, 'eve')

    copyFileSync(cluster.secretFile, secretFile)

    await answers(`${sidecar.url}/readyz`, 200)
    expect((await check(sidecar, 'ada', 0)).remaining).toBe(3)
    for (const key of ['bob', 'eve']) expect((await check(sidecar, key, 1)).allowed).toBe(false)
  })

  test('follows a corrected secret only with valid rules, and goes on limiting until then', async () => {
    await prepare()
    const secretFile = join(cluster.folder, 'own.key')
    const sidecar = await launch([...NO_WAIT, '--secret-file', secretFile])
    await expectProblem(sidecar, 'secret', 'own.key')
    await check(sidecar, 'ada', 4)
    writeFileSync(cluster.rulesFile, 'invalid')
    await expect.poll(() => sidecar.log.join(), { timeout: PATIENCE_MS }).toContain('rules_refused')

    copyFileSync(cluster.secretFile, secretFile)
    // The node reads the file every second, and would have closed its ports a second later.
    await delay(4_000)

    expect((await check(sidecar, 'ada', 1)).remaining).toBe(5)
    writeFileSync(cluster.rulesFile, RULES)
    await answers(`${sidecar.url}/readyz`, 200)
    expect((await check(sidecar, 'ada', 0)).remaining).toBe(5)
  })

  test('keeps its problem and follows its secret while any node refuses it, also among others with its key', async () => {
    await prepare()
    const {
      peer: [old = ''],
    } = await cluster.launch('n1')
    const secretFile = join(cluster.folder, 'own.key')
    await writePreSharedKey(secretFile)
    const first = `127.0.0.1:${await freePort()}`
    const flags = ['--secret-file', secretFile, '--seeds', `${old},${first}`]
    const sidecar = await launch([...NO_WAIT, ...flags])
    await expectProblem(sidecar, 'refused', 'the same cluster key')
    const { peer } = await cluster.launch(
      'n2',
      [],
      ['--secret-file', secretFile, '--peer-listen', first],
    )
    await cluster.launch('n3', peer, ['--secret-file', secretFile])
    await answers(`${sidecar.probes}/readyz`, 200)
    await delay(PROOF_MS + 2_000)
    expect(await causeOf(sidecar)).toBe('refused')

    copyFileSync(cluster.secretFile, secretFile)

    await within(
      PATIENCE_MS,
      async () => reachedMembers(await clusterOf(cluster.named('n1'))) === 2,
    )
  })
})

test('only a node that takes checks from its own machine alone counts as a ready sidecar', async () => {
  await prepare()
  const isReadySidecar = async (flags: readonly string[]) => {
    const { probes } = await launch(flags)
    await answers(`${probes}/readyz`, 200)
    await answers(`${probes}/startupz`, 200)
    return readMetric(probes, 'rate_limiter_sidecar_ready')
  }

  expect(await isReadySidecar(LONG_WAIT)).toBe(1)
  expect(await isReadySidecar(['--listen', '127.0.0.1:0,0.0.0.0:0', '--open-access'])).toBe(0)
})
