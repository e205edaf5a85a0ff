import { afterAll, describe, expect, test } from 'vitest'
import { run } from '../../src/cli/program.ts'
import { nodesToClose } from '../support/in-process/nodes-to-close.ts'
import { Authority } from '../support/network/certificates.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { RecordedTerminal } from './recorded-terminal.ts'

const authority = new Authority()
afterAll(() => authority.remove())
const nodes = nodesToClose()
const { write } = temporaryFolder()
const rules = [{ name: 'demo', limits: [{ rate: '10/d' }] }]
const certificate = authority.issue('node', 'weir')
const CHECK = ['check', '--rule', 'demo', '--key', 'a']

/** Starts a node, and returns the variables that its container would have. */
async function startNode(options: object = {}) {
  const node = await nodes.create({ rules, tls: certificate, ...options })
  // The certificate does not name this address, as that of a Service does not name loopback.
  const [listen, admin] = [await node.listen('127.0.0.2:0'), await node.listenAdmin('127.0.0.2:0')]
  return {
    WEIR_LISTEN: new URL(listen).host,
    WEIR_ADMIN: new URL(admin).host,
    WEIR_TLS_CERT: certificate.cert,
    WEIR_TLS_KEY: certificate.key,
  }
}

async function weir(variables: Record<string, string>, ...args: string[]) {
  const terminal = new RecordedTerminal(variables)
  const exit = await run(args, terminal)
  return { exit, text: [...terminal.printed, ...terminal.errors].join('\n') }
}

describe('commands with the variables of a node with TLS', () => {
  test('reach it with its address, and without', async () => {
    const variables = await startNode()
    const health = ['doctor', '--ready', '--admin', variables.WEIR_LISTEN]
    for (const args of [health, ['doctor', '--ready'], ['cluster', 'status'], CHECK]) {
      expect(await weir(variables, ...args)).toMatchObject({ exit: 'ok' })
    }
  })

  test('use its tokens and its certificate if it asks for them', async () => {
    const adminTokenFile = write('admin.token', 'a'.repeat(40))
    const dataTokenFile = write('data.token', 'd'.repeat(40))
    const tls = { ...certificate, clientCa: authority.cert }
    const variables = {
      ...(await startNode({ tls, adminTokenFile, dataTokenFile, tlsListeners: ['listen'] })),
      WEIR_TLS_CLIENT_CA: authority.cert,
      WEIR_TLS_LISTENERS: 'listen',
      WEIR_ADMIN_TOKEN_FILE: adminTokenFile,
      WEIR_DATA_TOKEN_FILE: dataTokenFile,
    }
    expect(await weir(variables, ...CHECK, '--url', variables.WEIR_LISTEN)).toMatchObject({
      exit: 'ok',
    })
    const status = ['cluster', 'status', '--admin', variables.WEIR_ADMIN]
    expect(await weir(variables, ...status)).toMatchObject({ exit: 'ok' })
    // The same node, but the variables describe another one: its token is not sent.
    const ofOther = { ...variables, WEIR_ADMIN: '127.0.0.2:1' }
    expect((await weir(ofOther, ...status)).text).toContain('token')
  })

  test('trust no other certificate', async () => {
    const other = authority.issue('other', 'weir')
    const variables = { ...(await startNode()), WEIR_TLS_CERT: other.cert }
    const { exit, text } = await weir(variables, 'doctor', '--admin', variables.WEIR_ADMIN)
    expect([exit, text]).toEqual(['unreachable', expect.stringContaining('certificate')])
  })
})
