import { spawn } from 'node:child_process'
import dns from 'node:dns'
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'
import { run } from '../../../src/cli/program.ts'
import { freePorts } from '../../chaos/free-ports.ts'
import { quotaRules } from '../../support/backups/quotas.ts'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'
import { BlackHole } from '../../support/network/black-hole.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { stopProcess } from '../../support/processes/real-node.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'
import { outputOf } from '../command-output.ts'
import { RecordedTerminal } from '../recorded-terminal.ts'

const nodes = nodesToClose()

/** Keeps commands from the node behind this port, and returns how to end that. */
type Obstacle = (port: number) => Promise<() => unknown>

function proxyThat(answer: RequestListener): Obstacle {
  return async (port) => {
    const server = createServer(answer).listen(port, '127.0.0.1')
    await once(server, 'listening')
    return () => server.close()
  }
}

const OBSTACLES: Readonly<Record<string, Obstacle>> = {
  'connections are refused': async () => () => undefined,
  'a proxy resets connections': proxyThat(({ socket }) => socket.resetAndDestroy()),
  'a proxy answers 503': proxyThat((_, response) => response.writeHead(503).end('no upstream')),
  async 'packets are dropped'(port) {
    const blackHole = new BlackHole()
    await blackHole.open(port)
    return () => blackHole.close()
  },
  async 'the name does not resolve'() {
    // Only root can give the system's resolver another name server.
    const error = Object.assign(new Error('no such name'), { code: 'ENOTFOUND' })
    const fail = (_host: string, _options: unknown, done: () => void) =>
      process.nextTick(done, error)
    const lookup = vi.spyOn(dns, 'lookup').mockImplementation(fail as never)
    return () => lookup.mockRestore()
  },
}

test.for(Object.entries(OBSTACLES))('backup and restore wait while %s', async ([, obstruct]) => {
  const [port = 0, front = 0] = await freePorts(2)
  const node = await nodes.create({ rules: quotaRules() })
  const file = join(folderOfTest().folder, 'counts.backup')
  await outputOf('backup', file, '--admin', await node.listenAdmin(`127.0.0.1:${port}`))
  const endObstacle = await obstruct(front)
  const commands = [
    ['backup', `${file}.2`],
    ['restore', file],
  ].map((words) => {
    const terminal = new RecordedTerminal()
    const printError = vi.spyOn(terminal, 'printError')
    return { printError, exit: run([...words, '--admin', `localhost:${front}`], terminal) }
  })
  try {
    for (const { printError } of commands)
      await expect.poll(() => printError.mock.calls).not.toEqual([])
  } finally {
    await endObstacle()
  }
  const proxy = new TcpProxy(front, port)
  onTestFinished(() => proxy.stop())
  await proxy.start()
  for (const { exit, printError } of commands) {
    expect(await exit).toBe('ok')
    expect(printError.mock.calls).toEqual([[expect.stringMatching(/^waiting up to 60 s/)]])
  }
})

test('the wait ends after --timeout', async () => {
  const [port] = await freePorts(1)
  const file = join(folderOfTest().folder, 'counts.backup')
  const startMs = performance.now()
  const output = await outputOf('backup', file, '--timeout', '1', '--admin', `127.0.0.1:${port}`)
  expect([output[0], output.at(-1)]).toEqual(['unreachable', expect.stringMatching(/ECONNREFUSED/)])
  expect(performance.now() - startMs).toBeGreaterThanOrEqual(1_000)
})

test('restore --watch restores each new cluster, and leaves a running one alone', async () => {
  const { folder } = folderOfTest()
  const [port] = await freePorts(1)
  const admin = `127.0.0.1:${port}`
  const start = async () => {
    const node = await nodes.create({ rules: quotaRules() })
    await node.listenAdmin(admin)
    const use = (cost: number) => node.check({ rule: 'api', key: 'acme', cost })
    return { node, use }
  }
  const first = await start()
  await first.use(900)
  await outputOf('backup', folder, '--admin', admin)
  const words = [WEIR_COMMAND, 'restore', folder, '--watch', '--admin', admin]
  const watcher = spawn(process.execPath, words)
  onTestFinished(() => stopProcess(watcher, 'SIGKILL'))
  let output = ''
  for (const stream of [watcher.stdout, watcher.stderr])
    stream.on('data', (bytes) => (output += bytes))
  // It asks a second time when it has judged the cluster.
  let polls = 0
  first.node.admin.server.on('request', ({ url }) => (polls += Number(url === '/api/v1/cluster')))
  await expect.poll(() => polls).toBeGreaterThan(1)
  expect(output).toBe('')

  let { node } = first
  for (const remaining of [70, 40]) {
    await node.close()
    const next = await start()
    await next.use(30)
    await expect.poll(() => next.use(0)).toMatchObject({ remaining })
    await outputOf('backup', folder, '--admin', admin)
    node = next.node
  }
})
