import { mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { publicKeyFromProtobuf } from '@libp2p/crypto/keys'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { nodeIdOf } from '../../../../cluster/libp2p/security/identity.ts'
import {
  assertPreSharedKey,
  generatePreSharedKey,
} from '../../../../cluster/libp2p/security/pre-shared-key.ts'
import { loadOrCreateIdentity } from '../../../../src/runtime/cluster/identity-file.ts'
import { readSecretFile } from '../../../../src/runtime/cluster/keyring/secret-file.ts'

let directory: string

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'weir-keys-'))
})

afterEach(() => rm(directory, { recursive: true }))

test('the key of a peer is refused at once if it claims to be longer than it is', () => {
  const INTEGER = 0x02
  const rsaKey = Uint8Array.of(INTEGER, 0x7f, 1)
  // The type RSA and the bytes, as protobuf.
  const received = Uint8Array.of(0x08, 0, 0x12, rsaKey.length, ...rsaKey)
  expect(() => publicKeyFromProtobuf(received)).toThrow('invalid DER element length')
})

describe('the identity file', () => {
  test('is created for its owner only, and then gives the same identity', async () => {
    const file = join(directory, 'identity')
    const created = nodeIdOf(await loadOrCreateIdentity(file))
    expect((await stat(file)).mode & 0o777).toBe(0o600)
    expect(nodeIdOf(await loadOrCreateIdentity(file))).toBe(created)
    expect(await readdir(directory)).toEqual(['identity'])
  })

  test('is created only once, even if many processes start at the same time', async () => {
    const file = join(directory, 'identity')
    const identities = await Promise.all(
      Array.from({ length: 8 }, () => loadOrCreateIdentity(file)),
    )
    expect(new Set(identities.map(nodeIdOf)).size).toBe(1)
    expect(await readdir(directory)).toEqual(['identity'])
  })

  test.for([
    ['an empty file', new Uint8Array(0)],
    ['a file cut short', new Uint8Array(40)],
    ['something else of that size', new Uint8Array(68).fill(7)],
  ] as const)('is never overwritten: %s is an error', async ([, bytes]) => {
    const file = join(directory, 'identity')
    await writeFile(file, bytes)
    await expect(loadOrCreateIdentity(file)).rejects.toThrow(
      `identity file ${file}: is not a 68-byte Ed25519 key`,
    )
    expect(new Uint8Array(await readFile(file))).toEqual(bytes)
  })

  test('in a directory that does not exist is an error', async () => {
    const file = join(directory, 'nowhere', 'identity')
    await expect(loadOrCreateIdentity(file)).rejects.toThrow('ENOENT')
  })
})

describe('the pre-shared key', () => {
  const readPreSharedKey = async (file: string) =>
    (await readSecretFile(file)).keyring.primary.bytes

  test('has 95 bytes in three lines, and differs each time', async () => {
    const key = generatePreSharedKey()
    expect(key.byteLength).toBe(95)
    expect(Buffer.from(key).toString()).toMatch(
      /^\/key\/swarm\/psk\/1\.0\.0\/\n\/base16\/\n[0-9a-f]{64}$/,
    )
    expect(generatePreSharedKey()).not.toEqual(key)
  })

  test('is read from a file, with or without a final newline', async () => {
    const file = join(directory, 'swarm.key')
    const key = generatePreSharedKey()
    await writeFile(file, key)
    expect(new Uint8Array(await readPreSharedKey(file))).toEqual(key)
    await writeFile(file, `${Buffer.from(key).toString()}\n`)
    await expect(readPreSharedKey(file)).resolves.toBeDefined()
  })

  test.for<[string, (text: string) => string | Uint8Array]>([
    ['in capitals', (text) => text.replace(/.{64}/, (digits) => digits.toUpperCase())],
    ['with a byte-order mark', (text) => `\uFEFF${text}`],
    ['in UTF-16', (text) => Buffer.from(`\uFEFF${text.replaceAll('\n', '\r\n')}`, 'utf16le')],
    ['with returns as line breaks', (text) => text.replaceAll('\n', '\r')],
    ['with indented lines', (text) => text.replace(/^(?=.)/gm, '  ')],
    ['with empty lines', (text) => `\n${text.replaceAll('\n', '\n\n')}`],
  ])('is the same %s', async ([, change]) => {
    const file = join(directory, 'swarm.key')
    const text = `${Buffer.from(generatePreSharedKey()).toString()}\n`
    await writeFile(file, change(text))
    expect((await readPreSharedKey(file)).toString()).toBe(text)
  })

  test.for([
    ['the line breaks of Windows', (text: string) => text.replaceAll('\n', '\r\n')],
    ['spaces at the end', (text: string) => `${text}  \n\n`],
  ] as const)('keeps the bytes of a file with %s, which place keys', async ([, change]) => {
    const file = join(directory, 'swarm.key')
    const text = change(Buffer.from(generatePreSharedKey()).toString())
    await writeFile(file, text)
    expect((await readPreSharedKey(file)).toString()).toBe(text)
  })

  test('causes an error if it is invalid, which does not contain the key', async () => {
    const file = join(directory, 'swarm.key')
    await writeFile(file, '/key/swarm/psk/1.0.0/\n/base16/\nsecret')
    await expect(readPreSharedKey(file)).rejects.toThrow(
      `pre-shared key file ${file}: is not a pre-shared key; expected the lines`,
    )
    await expect(readPreSharedKey(file)).rejects.not.toThrow('secret')
    await expect(readPreSharedKey(join(directory, 'none'))).rejects.toThrow('cannot be read')
    expect(() => assertPreSharedKey(new Uint8Array(95), 'here')).toThrow('here: is not')
  })
})
