import { execFileSync } from 'node:child_process'
import { generateKeyPairSync } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pino } from 'pino'
import { afterAll, expect, test } from 'vitest'
import { preSharedKeyText } from '../../../../src/cli/commands/keygen.ts'
import { readFirstKeyring } from '../../../../src/runtime/cluster/keyring/secret-file.ts'

const folder = mkdtempSync(join(tmpdir(), 'weir-secret-'))
afterAll(() => rmSync(folder, { recursive: true }))

const TEXT = preSharedKeyText()
const secretFile = join(folder, 'the secret.key')

async function warningsOf(text: string): Promise<string[]> {
  writeFileSync(secretFile, text)
  const lines: string[] = []
  const log = pino({}, { write: (line) => lines.push(JSON.parse(line).msg) })
  expect(Buffer.from((await readFirstKeyring(secretFile, log)).primary.bytes).toString()).toBe(text)
  return lines
}

test.each([
  ['has the line ends of Windows', TEXT.replaceAll('\n', '\r\n')],
  ['has no line end after the key', TEXT.trimEnd()],
  ['has more than one line end after the key', `${TEXT}\n`],
])('a file of the secret that %s is used as it is, with a warning', async (cause, text) => {
  const [warning = '', ...others] = await warningsOf(text)
  expect(warning).toContain(`the secret.key ${cause}`)
  expect(others).toEqual([])
  const [, command = ''] = /write it again with (.*)$/.exec(warning) ?? []
  execFileSync('sh', ['-c', command], { cwd: folder })
  expect(readFileSync(join(folder, 'new.key'), 'utf8')).toBe(TEXT)
  expect(statSync(join(folder, 'new.key')).mode & 0o77).toBe(0)
})

test('the file that weir keygen writes causes no warning', async () => {
  expect(await warningsOf(TEXT)).toEqual([])
})

test('the private key of a certificate gives a secret, whatever its line ends are', async () => {
  const secretOf = async (text: string) => {
    writeFileSync(secretFile, text)
    return Buffer.from(
      (await readFirstKeyring(secretFile, pino({ level: 'silent' }))).primary.bytes,
    )
  }
  const { privateKey } = generateKeyPairSync('ed25519')
  const key = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString()
  const secret = await secretOf(key)
  expect(secret.toString()).toMatch(/^\/key\/swarm\/psk\/1\.0\.0\/\n\/base16\/\n[0-9a-f]{64}\n$/)
  expect(await secretOf(key.replaceAll('\n', '\r\n'))).toEqual(secret)
})
