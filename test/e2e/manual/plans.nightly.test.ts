import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, mkdirSync, openSync, readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { parse } from 'yaml'
import { freePort, isListening } from '../../../bench/harness/program.ts'
import type { LimitUsage } from '../../../src/sdk/client/index.ts'
import { weirLines } from '../../applications/weir-lines.ts'
import {
  installPython,
  noPython,
  PYTHON_PACKAGE,
  pythonWith,
} from '../../clients/python-package.ts'
import { readRepositoryFile } from '../../deploy/read-file.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { startTestNode, type TestNode } from '../../support/in-process/test-node.ts'
import { example } from '../../support/manual/page-examples.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { PatientClock } from '../../support/patient-clock.ts'
import { reachedMembers } from '../../support/processes/real-cluster.ts'
import { stopProcess, within } from '../../support/processes/real-node.ts'
import { repository } from '../../support/repository-copy.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

// Runs the applications of docs/tasks/plans.md with three nodes. These are in this process, so that the
// test chooses their date, and no owner is late.

const PAGE = 'docs/tasks/plans.md'
const WEIR_LINES_MAX = 20
/** One token for each node beside the owner. */
const OVERSHOOT = 2
const { folder, write } = temporaryFolder()

/** The customers, with what each has used earlier in the period. All are like the one of the page. */
const EARLIER_USE = {
  new: 0,
  undated: 0,
  reader: 621,
  crossing: 795,
  stopping: 790,
  full: 997,
  upgrading: 1_000,
  renewed: 1_000,
}
type Customer = keyof typeof EARLIER_USE
const SINCE = '2026-01-31'

/** Repeats the entry of `key-1` for each customer, whose API key is `key-` and the name. `undated` has `noDate`. */
function withCustomers(code: string, entry: RegExp, noDate: string): string {
  expect(code).toMatch(entry)
  return code.replace(entry, (text) =>
    Object.keys(EARLIER_USE)
      .map((name) => {
        const own = text.replace('key-1', `key-${name}`).replace('acme', name)
        return name === 'undated' ? own.replace(new RegExp(`['"]${SINCE}['"]`), noDate) : own
      })
      .join(', '),
  )
}

interface Application {
  readonly name: string
  readonly code: string
  readonly skip?: string | undefined
  /** Writes the program, and returns the words that start it. */
  install(code: string, port: number): Promise<string[]>
}

const APPLICATIONS: readonly Application[] = [
  {
    name: 'Express',
    code: example(PAGE, 'js'),
    async install(code, port) {
      mkdirSync(join(folder, 'node_modules'))
      symlinkSync(repository, join(folder, 'node_modules/weir'))
      symlinkSync(join(repository, 'node_modules/express'), join(folder, 'node_modules/express'))
      const program = withCustomers(code, /\['key-1', \{.*?\}\]/, 'null')
        .replace('onFailure:', `deadlineMs: ${PATIENCE_MS}, $&`)
        .replace('600_000', '200')
        .replace('3000', `${port}, '127.0.0.1'`)
      write('plans.mjs', program)
      return [process.execPath, 'plans.mjs']
    },
  },
  {
    name: 'Flask',
    code: readRepositoryFile('test/applications/flask/plans.py'),
    skip: noPython,
    async install(code, port) {
      await installPython(folder, PYTHON_PACKAGE, 'flask')
      const program = withCustomers(code, /"key-1": \{.*?\}/, 'None').replace(
        'sleep(600)',
        'sleep(0.2)',
      )
      write('app.py', program.replace('on_failure=', `deadline_ms=${PATIENCE_MS}, $&`))
      return [...pythonWith(folder), '-m', 'flask', 'run', '--port', `${port}`]
    },
  },
]

/** An application with its nodes. The tests begin on 14 February 2027. */
class Api {
  readonly clock = new PatientClock()
  readonly nodes: TestNode[] = []
  #process: ChildProcess | undefined
  #output = ''
  #origin = ''

  async start({ name, code, install }: Application): Promise<void> {
    const port = await freePort()
    const [program = '', ...words] = await install(code, port)
    const env = { ...process.env, WEIR_URL: (await this.#startNodes()).join(',') }
    this.#output = join(folder, `${name}.log`)
    const file = openSync(this.#output, 'a')
    const child = spawn(program, words, { cwd: folder, env, stdio: ['ignore', file, file] })
    closeSync(file)
    this.#process = child
    this.#origin = `http://127.0.0.1:${port}`
    await within(PATIENCE_MS, async () => {
      if (child.exitCode !== null) throw new Error(readFileSync(this.#output, 'utf8'))
      return isListening(port)
    })
  }

  async #startNodes(): Promise<string[]> {
    const { clock, nodes } = this
    const options = { rules: parse(example(PAGE, 'yaml')), clock }
    this.skipTo('2027-02-10')
    const first = await startTestNode({ ...options, name: 'n1', cluster: {} })
    nodes.push(first)
    const urls = [await first.listen('127.0.0.1:0')]
    for (const [key, cost] of Object.entries(EARLIER_USE).filter(([, used]) => used > 0)) {
      const use = { rule: 'api', key, cost, descriptors: { plan: 'free', since: SINCE } }
      await fetchJson(`${urls[0]}/v1/penalty`, use)
    }
    this.skipTo('2027-02-14')
    const cluster = { seeds: first.peerAddresses }
    for (const name of ['n2', 'n3']) {
      const node = await startTestNode({ ...options, name, cluster })
      nodes.push(node)
      urls.push(await node.listen('127.0.0.1:0'))
    }
    await within(PATIENCE_MS, async () =>
      nodes.every((node) => reachedMembers(node.cluster()) === 3),
    )
    return urls
  }

  skipTo(time: string): void {
    this.clock.skip(Date.parse(time) - this.clock.nowMs())
  }

  async closeNodes(): Promise<void> {
    await Promise.all(this.nodes.splice(0).map((node) => node.close()))
  }

  async stop(): Promise<void> {
    if (this.#process !== undefined) await stopProcess(this.#process, 'SIGKILL')
    await this.closeNodes()
  }

  async send(customer: string, path = '/api', method = 'GET') {
    const headers = { 'x-api-key': `key-${customer}` }
    const response = await fetch(this.#origin + path, { method, headers })
    const retryAfter = Number(response.headers.get('retry-after'))
    return { status: response.status, retryAfter, text: await response.text() }
  }

  async sendAtOnce(customer: Customer) {
    const responses = await Promise.all(Array.from({ length: 30 }, () => this.send(customer)))
    const refused = responses.filter(({ status }) => status === 429)
    const admitted = responses.filter(({ status }) => status === 200).length
    expect(admitted + refused.length).toBe(responses.length)
    return { admitted, refused }
  }

  /** What the usage page says about the month. */
  async quotaOf(customer: Customer): Promise<string> {
    const { status, text } = await this.send(customer, '/usage')
    if (status !== 200) return `status ${status}`
    const [, { used, limit, renews }] = JSON.parse(text) as [LimitUsage, LimitUsage]
    return `${used} of ${limit} until ${new Date(renews).toISOString().slice(0, 10)}`
  }

  mailsTo(customer: Customer): number {
    return readFileSync(this.#output, 'utf8').split(`To ${customer}:`).length - 1
  }
}

test.for(APPLICATIONS)(`$name needs at most ${WEIR_LINES_MAX} lines for Weir`, ({ code }) => {
  const [before, part = '', after] = code.split(/^(?:\/\/|#) (?:For Weir|Your routes).*$/m)
  const outside = weirLines(`${before}${after}`)
  expect(outside.filter((line) => !/^(import|from) /.test(line))).toEqual([])
  const lines = [...outside, ...part.split('\n').filter((line) => /^\s*[^\s#/]/.test(line))]
  expect(lines.length).toBeLessThanOrEqual(WEIR_LINES_MAX)
})

test.for(APPLICATIONS)(
  '$name does not defeat the overshoot by asking for usage in checks',
  ({ code }) => {
    expect(code).not.toMatch(/usage(: |=)true/i)
  },
)

for (const application of APPLICATIONS) {
  describe.skipIf(application.skip)(`the plans with ${application.name}`, () => {
    const api = new Api()
    beforeAll(() => api.start(application))
    afterAll(() => api.stop())

    test('refuse an unknown API key', async () => {
      for (const path of ['/api', '/usage'])
        expect((await api.send('invented', path)).status).toBe(401)
    })

    test('limit the rate, and count only admitted requests for the quota', async () => {
      const startMs = api.clock.nowMs()
      let total = 0
      const refusal = await within(PATIENCE_MS, async () => {
        const { admitted, refused } = await api.sendAtOnce('new')
        total += admitted
        return refused[0] ?? false
      })
      expect(refusal.retryAfter).toBe(1)
      expect(total).toBeGreaterThanOrEqual(10)
      expect(total).toBeLessThanOrEqual(10 + OVERSHOOT + (api.clock.nowMs() - startMs) / 100)
      await expect.poll(() => api.quotaOf('new')).toBe(`${total} of 1000 until 2027-02-28`)
      expect(api.mailsTo('new')).toBe(0)
    })

    test('refuse requests above the quota until the billing day', async () => {
      const { admitted, refused } = await api.sendAtOnce('full')
      expect(admitted).toBe(3)
      // From 14 to 28 February.
      expect(new Set(refused.map(({ retryAfter }) => Math.round(retryAfter / 3_600)))).toEqual(
        new Set([14 * 24]),
      )
      expect(await api.quotaOf('full')).toBe('1000 of 1000 until 2027-02-28')
    })

    test('show the usage, which takes nothing', async () => {
      for (const _ of api.nodes) {
        expect(JSON.parse((await api.send('reader', '/usage')).text)).toMatchObject([
          { rate: '10/s', limit: 10, used: 0 },
          { rate: '1000/month', limit: 1_000, used: 621, remaining: 379 },
        ])
      }
    })

    test('follow the calendar for a customer whose date is NULL in the database', async () => {
      expect((await api.send('undated')).status).toBe(200)
      await expect.poll(() => api.quotaOf('undated')).toBe('1 of 1000 until 2027-03-01')
    })

    test('keep the use and the billing day after an upgrade', async () => {
      expect((await api.send('upgrading')).status).toBe(429)
      expect((await api.send('upgrading', '/upgrade', 'POST')).status).toBe(204)
      expect(await api.quotaOf('upgrading')).toBe('1000 of 100000 until 2027-02-28')
      expect((await api.sendAtOnce('upgrading')).admitted).toBe(30)
      await expect.poll(() => api.quotaOf('upgrading')).toBe('1030 of 100000 until 2027-02-28')
    })

    test('send one mail to each customer who reaches 80 %', async () => {
      for (const customer of ['crossing', 'stopping'] as const) {
        expect(api.mailsTo(customer)).toBe(0)
        await api.sendAtOnce(customer)
        await expect.poll(() => api.mailsTo(customer)).toBe(1)
      }
      // The job has seen the full quota each time.
      expect([api.mailsTo('full'), api.mailsTo('reader')]).toEqual([1, 0])
    })

    test('renew the quota on the billing day, the last one of a short month', async () => {
      api.skipTo('2027-02-27T23:00:00Z')
      await expect
        .poll(() => api.send('renewed'))
        .toMatchObject({ status: 429, retryAfter: expect.closeTo(3_600, -3) })
      api.skipTo('2027-02-28')
      await expect.poll(() => api.quotaOf('renewed')).toBe('0 of 1000 until 2027-03-31')
      await expect.poll(() => api.send('renewed')).toMatchObject({ status: 200 })
    })

    test('admit requests and show no usage while no node answers', async () => {
      await api.closeNodes()
      expect([(await api.send('full')).status, await api.quotaOf('full')]).toEqual([
        200,
        'status 503',
      ])
    })
  })
}
