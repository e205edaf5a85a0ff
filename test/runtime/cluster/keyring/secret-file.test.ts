import { generateKeyPairSync } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { readSecretFile } from '../../../../src/runtime/cluster/keyring/secret-file.ts'

const folder = mkdtempSync(join(tmpdir(), 'weir-secret-'))
afterAll(() => rmSync(folder, { recursive: true }))

const secretFile = join(folder, 'the secret.key')

test('the private key of a certificate gives a secret, whatever its line ends are', async () => {
  const secretOf = async (text: string) => {
    writeFileSync(secretFile, text)
    return Buffer.from((await readSecretFile(secretFile)).keyring.primary.bytes)
  }
  const { privateKey } = generateKeyPairSync('ed25519')
  const key = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString()
  const secret = await secretOf(key)
  expect(secret.toString()).toMatch(/^\/key\/swarm\/psk\/1\.0\.0\/\n\/base16\/\n[0-9a-f]{64}\n$/)
  expect(await secretOf(key.replaceAll('\n', '\r\n'))).toEqual(secret)
})
