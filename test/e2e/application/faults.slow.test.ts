import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { folderOfTest } from '../../support/temporary-folder.ts'
import { runProgram } from './run-program.ts'

// Node ends a process with the code 1 after an uncaught exception or an unhandled rejection.

const CHECK = `
  const { allowed } = await node.check({ rule: 'quota', key: 'ann' })
  say(allowed)
`

async function expectToGoOn(program: string, prefix?: readonly string[]): Promise<string> {
  const running = runProgram(`${program}\n${CHECK}\nawait node.close()`, prefix)
  expect(await running.hear()).toBe(true)
  const { code, stderr } = await running.ended
  expect(code, stderr).toBe(0)
  return stderr
}

test('a defect in a tick reaches the log of the application, which goes on', async () => {
  const stderr = await expectToGoOn(`
    let failures = 0
    const nowMs = () => {
      if (failures-- > 0) throw new Error('planted')
      return Date.now()
    }
    const node = await start({}, { clock: { nowMs } })
    failures = 5
    await until(() => failures < 0)`)
  expect(stderr).toMatch(/internal_error.*planted/)
})

test('the same defect ends a node that has a process of its own', async () => {
  const { ended } = runProgram(`
    import { startNode } from './dist/src/compose/start-node.js'
    const runs = await startNode({ rules })
    runs.current.runtime.driver.onTick(() => {
      throw new Error('planted')
    })
    await after(60_000)`)
  expect(await ended).toMatchObject({ code: 1, stderr: expect.stringContaining('planted') })
})

test('the application outlasts the loss of its data directory and its key, and a logger that throws', async () => {
  const { folder, write } = folderOfTest()
  const secretFile = write('secret', randomBytes(32).toString('hex'))
  const stderr = await expectToGoOn(`
    const events = []
    const fail = ({ event }) => {
      events.push(event)
      throw new Error('the logger is broken')
    }
    const log = { debug: fail, info: fail, warn: fail, error: fail }
    const folder = ${JSON.stringify(folder)}
    const node = await start({ secretFile: ${JSON.stringify(secretFile)} }, { dataDir: folder + '/data', log })
    fs.rmSync(folder, { recursive: true })
    fs.writeFileSync(folder, 'no folder')
    await until(() => events.includes('keyring_refused'))`)
  expect(stderr).toContain('snapshot_failed')
})

test('the application outlasts garbage on its peer port, and peers that end in a handshake', async () => {
  await expectToGoOn(`
    import { randomBytes } from 'node:crypto'
    const node = await start({}, { name: 'first' })
    const port = Number(/tcp.(\\d+)/.exec(node.peerAddresses[0])[1])
    const connect = () => net.connect(port, '127.0.0.1').on('error', () => {})
    for (const bytes of [randomBytes(50_000), 'GET / HTTP/1.1\\r\\n\\r\\n', '\\x13/multistream/1.0.0\\n\\x07/noise\\n\\x00\\x01x'])
      await new Promise((resolve) => connect().end(bytes).resume().on('close', resolve))
    // Each connection of the peer is reset one step later than the former, in both directions.
    let cuts = 0
    const proxy = net.createServer((near) => {
      const far = connect()
      let steps = cuts++ % 6
      for (const [from, to] of [[near, far], [far, near]]) {
        from.on('error', () => {}).on('close', () => to.destroy())
        from.on('data', (bytes) => (steps-- > 0 ? to.write(bytes) : to.resetAndDestroy()))
      }
    })
    await once(proxy.listen(0, '127.0.0.1'), 'listening')
    const seeds = ['127.0.0.1:' + proxy.address().port]
    const peer = await start({ seeds }, { name: 'second', startWaitMs: 0 })
    await until(() => cuts > 6)
    await peer.close()
    proxy.close()`)
})

test('the application outlasts a time without free file descriptors, and its node links afterwards', async () => {
  const { folder } = folderOfTest()
  const program = runProgram(
    `
    const node = await start({}, { name: 'first', dataDir: ${JSON.stringify(folder)}, admin: '127.0.0.1:0' })
    const told = hear()
    say(node.peerAddresses)
    const files = []
    const taking = setInterval(() => {
      try {
        for (;;) files.push(fs.openSync('/dev/null'))
      } catch {}
    }, 1)
    await told
    process.stdin.destroy()
    ${CHECK}
    clearInterval(taking)
    for (const file of files) fs.closeSync(file)
    await until(() => node.cluster().members.some(({ linked, self }) => linked && !self))
    await node.close()`,
    ['sh', '-c', 'ulimit -n 256; exec "$0" "$@"'],
  )
  const peer = runProgram(`
    await start({ seeds: ${JSON.stringify(await program.hear())} }, { name: 'second', startWaitMs: 2_000 })
    say('has dialled')`)
  await peer.hear()
  program.tell('go on')
  expect(await program.hear()).toBe(true)
  expect(await program.ended).toMatchObject({ code: 0 })
})
