import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { pino } from 'pino'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { findProgram } from '../../../../bench/harness/program.ts'
import { readCertificate } from '../../../../src/protocols/server/auth/certificate.ts'
import { Credentials } from '../../../../src/protocols/server/auth/credentials.ts'
import { listenLocally } from '../../../support/http/test-servers.ts'
import { Authority, type Issued, openssl } from '../../../support/network/certificates.ts'

const hasOpenssl = findProgram('openssl', 'version') === true
let first: Authority
let second: Authority
let node: Issued
beforeAll(() => {
  if (!hasOpenssl) return
  first = new Authority()
  second = new Authority()
  node = first.issue('node', 'node')
})
afterAll(() => {
  first?.remove()
  second?.remove()
})

const read = (path: string) => readFileSync(path, 'utf8')
const write = (name: string, content: string | Uint8Array) => {
  const path = join(first.folder, name)
  writeFileSync(path, content)
  return path
}

/** Whether the server accepts this client certificate. */
async function accepts(port: number, client: Issued): Promise<boolean> {
  const tls = { ca: read(first.cert), cert: read(client.cert), key: read(client.key) }
  const socket = connect({ host: '127.0.0.1', port, ...tls, servername: 'localhost' })
  socket.write('GET / HTTP/1.1\r\nHost: localhost\r\n\r\n')
  const accepted = once(socket, 'data').then(
    () => true,
    () => false,
  )
  return accepted.finally(() => socket.destroy())
}

describe.skipIf(!hasOpenssl)('the authorities of clients', () => {
  const AUTHORITIES: [string, (one: string, two: string) => string | Uint8Array][] = [
    ['in one file', (one, two) => one + two],
    ['joined without a line break', (one, two) => one.trimEnd() + two.trimEnd()],
    ['with a byte-order mark', (one, two) => `\uFEFF${one}${two}`],
    ['in UTF-16', (one, two) => Buffer.from(`\uFEFF${one}${two}`, 'utf16le')],
    ['after a name in Latin-1', (one, two) => Buffer.from(`# Zoë\n${one}${two}`, 'latin1')],
    ['with the line breaks of Windows', (one, two) => (one + two).replaceAll('\n', '\r\n')],
    ['with empty lines', (one, two) => (one + two).replaceAll('\n', '\n\n')],
    ['with line ends of old Macs', (one, two) => `${one}\n${two}`.replaceAll('\n', '\r')],
    ['in one line', (one, two) => (one + two).replace(/\n/g, ' ')],
    ['with comments', (one, two) => `# first\n${one}\nsubject=second\n${two}`],
  ]

  it.each(AUTHORITIES)('are all accepted: %s', async (_, join) => {
    const clientCa = write('clients.pem', join(read(first.cert), read(second.cert)))
    const certificate = await readCertificate({ ...node, clientCa })
    const server = createServer(certificate, (_request, response) => response.end())
    const port = await listenLocally(server)
    const clients = [first, second].map((authority) => authority.issue('client', 'client'))
    for (const client of clients) expect(await accepts(port, client)).toBe(true)
  })

  const UNUSABLE: [string, (two: string) => string, string][] = [
    ['cut off', (two) => two.slice(0, 300), 'without its first or last line'],
    ['cut off in the first line', (two) => two.slice(0, 12), 'without its first or last line'],
    ['without its first line', (two) => two.slice(28), 'without its first or last line'],
    ['with missing lines', (two) => two.replace(/\n.*\n.*\n/, '\n'), 'certificate 2 is damaged'],
    ['indented', (two) => two.replace(/^/gm, '  '), 'has indented lines'],
    ['with \\n as text', (two) => two.replaceAll('\n', '\\n'), 'has "\\n" as text'],
  ]

  it.each(UNUSABLE)('are refused if the second one is %s', async (_, change, problem) => {
    const clientCa = write('clients.pem', read(first.cert) + change(read(second.cert)))
    const reading = readCertificate({ ...node, clientCa })
    await expect(reading).rejects.toThrow(`client authority ${clientCa}: `)
    await expect(reading).rejects.toThrow(problem)
  })

  it('stay the previous ones if the new file is not usable', async () => {
    const clientCa = write('renewed.pem', read(first.cert))
    const log: string[] = []
    const logger = pino({}, { write: (line: string) => void log.push(line) })
    const credentials = await Credentials.read({ certificate: { ...node, clientCa } }, logger)
    const previous = credentials.certificate
    writeFileSync(clientCa, read(first.cert) + read(second.cert).slice(0, 300))
    await credentials.renew()
    credentials.close()
    expect(credentials.certificate).toBe(previous)
    expect(log.join('')).toContain(`client authority ${clientCa}`)
  })
})

describe.skipIf(!hasOpenssl)('the certificate and key of a node', () => {
  it.each<[string, () => Partial<Issued>, string]>([
    [
      'a key with a passphrase',
      () => {
        const key = join(first.folder, 'locked.key')
        openssl('pkey', '-in', node.key, '-aes256', '-passout', 'pass:secret', '-out', key)
        return { key }
      },
      'has a passphrase',
    ],
    [
      'an indented key',
      () => ({ key: write('indented.key', read(node.key).replace(/^/gm, '    ')) }),
      'has indented lines',
    ],
    [
      'a chain in the wrong order',
      () => ({ cert: write('chain.pem', read(first.cert) + read(node.cert)) }),
      'number 2 in the file; put it first',
    ],
    [
      'a binary certificate',
      () => {
        const cert = join(first.folder, 'node.der')
        openssl('x509', '-in', node.cert, '-outform', 'der', '-out', cert)
        return { cert }
      },
      'convert it',
    ],
    ['the key of another certificate', () => second.issue('other', 'other'), ''],
  ])('are refused with the cause: %s', async (_, files, problem) => {
    const changed = files()
    const given = problem === '' ? { ...node, key: changed.key ?? '' } : { ...node, ...changed }
    await expect(readCertificate(given)).rejects.toThrow(problem || 'do not match')
  })

  it('can be in the same file', async () => {
    const both = write('both.pem', read(node.key).trimEnd() + read(node.cert))
    await expect(readCertificate({ cert: both, key: both })).resolves.toBeDefined()
  })
})
