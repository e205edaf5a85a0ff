import { expect, test } from 'vitest'
import { startSilentNameServer } from '../../support/network/name-server.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'
import { runProgram } from './run-program.ts'

/** Timers fire in their order, so one of 50 ms finds the longer ones, however busy the machine is. */
const SAY_HANDLES = `
  await after(50)
  await new Promise((resolve) => setImmediate(resolve))
  say(process.getActiveResourcesInfo().filter((type) => type !== 'PipeWrap'))
`
/** A server that keeps no process alive, and never answers. */
const SILENT_SERVER = `
  const server = net.createServer((socket) => socket.unref().on('error', () => {}))
  await once(server.listen(0, '127.0.0.1').unref(), 'listening')
  const silent = '127.0.0.1:' + server.address().port
`
const AT_ONCE = '{ startWaitMs: 0 }'

const PROGRAMS: Readonly<Record<string, () => string | Promise<string>>> = {
  'that was alone': () => 'await (await start({})).close()',
  'of a cluster': () => `
    const first = await start({}, { name: 'first' })
    const second = await start({ seeds: first.peerAddresses }, { name: 'second' })
    for (let key = 0; key < 20; key++) await second.check({ rule: 'quota', key: 'k' + key })
    // By then, they have a connection for gossip.
    await after(1_500)
    await second.close()
    await first.close()`,
  'whose seed does not answer its dial': () => `${SILENT_SERVER}
    const accepted = once(server, 'connection')
    const node = await start({ seeds: [silent] }, ${AT_ONCE})
    await Promise.all([accepted, after(50)])
    await node.close()`,
  'with listeners and a data directory': () => `
    const dataDir = ${JSON.stringify(folderOfTest().folder)}
    const any = '127.0.0.1:0'
    const node = await start({}, { dataDir, listen: any, admin: any, rls: any })
    await node.check({ rule: 'quota', key: 'ann' })
    await node.close()`,
  'whose start has failed': () => `${SILENT_SERVER}
    await start({ listen: [silent] }).then(() => process.exit(2), () => {})`,
}

test.for(Object.keys(PROGRAMS))('nothing keeps the process alive after a node %s', async (name) => {
  const program = runProgram(`${await PROGRAMS[name]?.()}\n${SAY_HANDLES}`)
  expect(await program.hear()).toEqual([])
  expect(await program.ended).toMatchObject({ code: 0 })
})

test('a transport that stops cancels its queries to name servers', async ({ onTestFinished }) => {
  const server = await startSilentNameServer()
  onTestFinished(() => void server.close())
  const program = runProgram(`
    import { createNameResolver } from './dist/cluster/libp2p/discovery/name-resolver.js'
    const stopped = new AbortController()
    const resolver = createNameResolver(['127.0.0.1:${server.address().port}'], stopped.signal)
    const outcome = resolver.resolveService('_weir._tcp.peers.invalid').catch(({ code }) => code)
    stopped.abort()
    say(await outcome)`)
  expect(await program.hear()).toBe('ECANCELLED')
})

test('a node changes nothing that the whole process shares', async () => {
  const program = runProgram(`
    import { getPriority } from 'node:os'
    import { register } from 'prom-client'
    const types = [Object, Array, Function, Promise, String, Error, Symbol, Buffer, net.Socket, net.Server]
    const describe = () => ({
      listeners: process.eventNames().map((name) => String(name) + process.listenerCount(name)),
      globals: Object.getOwnPropertyNames(globalThis),
      members: types.flatMap((type) => [type, type.prototype]).flatMap(Reflect.ownKeys).map(String),
      settings: [Error.stackTraceLimit, String(Error.prepareStackTrace), getPriority(), process.title],
      capturesExceptions: process.hasUncaughtExceptionCaptureCallback(),
      variables: Object.keys(process.env),
      metrics: register.getMetricsAsArray().length,
    })
    say(describe())
    const nodes = [await start({}, { name: 'n0', admin: '127.0.0.1:0' })]
    for (const name of ['n1', 'n2']) nodes.push(await start({ seeds: nodes[0].peerAddresses }, { name }))
    say(describe())
    for (const node of nodes) await node.close()`)
  expect(await program.hear()).toEqual(await program.hear())
  const { code, stderr } = await program.ended
  expect(stderr).not.toContain('Warning')
  expect(code).toBe(0)
})
