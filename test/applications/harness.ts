import { copyFileSync, readFileSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { freePorts } from '../chaos/free-ports.ts'
import { fetchJson } from '../support/http/json-requests.ts'
import { PATIENT_FORWARDS } from '../support/processes/late-owners.ts'
import { keyOwnedBy, RealCluster } from '../support/processes/real-cluster.ts'
import { endNode } from '../support/processes/real-node.ts'
import { repository } from '../support/repository-copy.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { Instance } from './instance.ts'
import { weirLines } from './weir-lines.ts'

/**
 * A program of a user. It reads `PORT`, and `WEIR_URL` with the URLs of the nodes, separated by
 * commas. It limits `GET /api` to 5 per hour for a client address, and does not limit `GET /health`.
 */
export interface Application {
  readonly name: string
  /** The page that shows `source`. Both paths are absolute, or relative to the repository. */
  readonly docs: string
  readonly source: string
  /** Installs and builds in a folder outside the checkout, which already has a copy of `source`. */
  prepare(folder: string): Promise<void>
  /** The command of one instance. It runs in `folder`, and listens on 127.0.0.1. */
  command(folder: string, port: number): readonly string[]
  /** Whether one process serves other requests while a check waits. */
  readonly isAsync: boolean
  /** The rules file, for an application that brings its own limit. Default: the rule `api`. */
  readonly rules?: string | undefined
  /** Why the application cannot run on this machine. */
  readonly skip?: string | undefined
}

const RULES = `version: 1
rules:
  - name: api
    limits: [{ rate: 5/h }]
`
/** For the test's own checks. It is set at run time, because an application may bring the rules file. */
const PROBE = { name: 'probe', limits: [{ rate: '10/d' }] }
const WEIR_LINES_MAX = 6
const INSTALL_MS = 600_000
/** Clients wait 500 ms for hanging nodes. The request to `/health` has the middle of this time. */
const HANG_MARGIN_MS = 100

/** Runs two instances of the application with three real nodes. The tests build on each other. */
export function testApplication(application: Application): void {
  describe(application.name, () => {
    const source = resolve(repository, application.source)

    test(`needs at most ${WEIR_LINES_MAX} lines for Weir`, () => {
      const lines = weirLines(readFileSync(source, 'utf8'))
      expect(lines).not.toEqual([])
      expect(lines.length, lines.join('\n')).toBeLessThanOrEqual(WEIR_LINES_MAX)
    })

    test('is in the documentation, exactly as it runs', () => {
      const page = readFileSync(resolve(repository, application.docs), 'utf8')
      const blocks = Array.from(page.matchAll(/^```\w*\n(.*?)^```$/gms), ([, code]) => code)
      expect(blocks).toContain(readFileSync(source, 'utf8'))
    })

    const reason = application.skip
    if (reason === undefined) describe('running', () => testInstances(application, source))
    else test('runs', ({ skip }) => skip(reason))
  })
}

function testInstances(application: Application, source: string): void {
  const { folder } = temporaryFolder()
  const cluster = new RealCluster()
  const instances: Instance[] = []
  /** The instances take turns. */
  const get = (turn: number, path: string) => (instances[turn % 2] as Instance).get(path)

  beforeAll(async () => {
    copyFileSync(source, join(folder, basename(source)))
    await application.prepare(folder)
    await cluster.startNodes(3, application.rules ?? RULES, PATIENT_FORWARDS)
    await warmUp(cluster)
    const urls = cluster.nodes.map(({ url }) => url)
    for (const port of await freePorts(2)) {
      instances.push(new Instance(application.command(folder, port), folder, port, urls))
    }
    await Promise.all(instances.map((instance) => instance.ready()))
  }, INSTALL_MS)

  afterAll(async () => {
    await Promise.all(instances.map((instance) => instance.stop()))
    await cluster.stop()
  })

  test('sends the RateLimit headers, and keeps one limit over two instances while a node is killed', async () => {
    const responses = [await get(0, '/api'), await get(1, '/api')]
    await killFirstNode(cluster)
    for (let turn = 2; turn < 10; turn++) responses.push(await get(turn, '/api'))

    const logs = instances.map(({ log }) => log).join('\n')
    const statuses = responses.map(({ status }) => status)
    expect(statuses, logs).toEqual([200, 200, 200, 200, 200, 429, 429, 429, 429, 429])
    expect(responses.slice(0, 5).map(remainingOf), logs).toEqual([4, 3, 2, 1, 0])
    for (const { headers } of responses.slice(5)) {
      expect(Number(headers.get('retry-after'))).toBeGreaterThan(0)
    }
    expect((await get(0, '/health')).status).toBe(200)
  })

  if (application.rules === undefined) {
    test('counts an address under the same key as all other clients', async () => {
      const check = { rule: 'api', key: '127.0.0.1/32', cost: 0 }
      const answer = await fetchJson(`${cluster.named('n2').url}/v1/check`, check)
      expect(answer).toMatchObject({ remaining: 0 })
    })
  }

  if (application.isAsync) {
    test('does not delay another route while the nodes hang', async () => {
      const timeOfResponse = (path: string) => get(0, path).then(() => performance.now())
      for (const node of cluster.live) node.process.kill('SIGSTOP')
      // Fewer requests than open the circuit breaker.
      const limited = Promise.all([timeOfResponse('/api'), timeOfResponse('/api')])
      await delay(HANG_MARGIN_MS)
      const healthMs = await timeOfResponse('/health')
      expect(Math.min(...(await limited)) - healthMs).toBeGreaterThan(HANG_MARGIN_MS)
    })
  }
}

/**
 * Each node forwards a check to each other one. The first ones are slow, and a fallback would answer them
 * within the deadline of a client, with a `remaining` of its own share.
 */
async function warmUp(cluster: RealCluster): Promise<void> {
  await fetchJson(`${cluster.named('n1').admin}/api/v1/rate-limits?wait=all`, PROBE)
  for (const owner of cluster.nodes) {
    const check = { rule: PROBE.name, key: await keyOwnedBy(owner, PROBE.name, 'warm') }
    for (const { url } of cluster.nodes) await fetchJson(`${url}/v1/check`, check)
  }
}

/** Kills the first node of the list, after the others have its counts. */
async function killFirstNode(cluster: RealCluster): Promise<void> {
  const node = cluster.named('n1')
  await cluster.nextGossipOf(node, PROBE.name)
  await endNode(node, 'SIGKILL')
  // For a moment a death looks like a split, in which a request costs more than one token.
  await cluster.settled(2)
  for (const { url } of cluster.live) {
    const check = { rule: PROBE.name, key: 'split', cost: 0 }
    await expect
      .poll(() => fetchJson(`${url}/v1/check`, check))
      .not.toMatchObject({ consistency: 'partitioned' })
  }
}

/** Reads every family of headers, because other libraries write their own. */
function remainingOf({ headers }: Response): number {
  const field = /\b(?:r|remaining)=(\d+)/.exec(headers.get('ratelimit') ?? '')?.[1]
  const older = headers.get('ratelimit-remaining') ?? headers.get('x-ratelimit-remaining')
  return Number(field ?? older ?? Number.NaN)
}
