import { generateKeyPairSync } from 'node:crypto'
import { chownSync, lstatSync, readdirSync, readFileSync, statSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { preSharedKeyText } from '../../../src/cli/commands/keygen.ts'
import { KEYS_MAX } from '../../../src/runtime/cluster/keyring/keyring.ts'
import { readSecretFile } from '../../../src/runtime/cluster/keyring/secret-file.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'
import { outputOf } from '../command-output.ts'

const keyring = (...words: string[]) => outputOf('keyring', ...words)
const read = async (file: string) => (await readSecretFile(file)).keyring

async function secretFile(content = preSharedKeyText()) {
  const { folder, write } = folderOfTest()
  const file = write('secret.key', content)
  return { folder, file, first: await read(file) }
}

test('three steps replace the key, keep the hashes, and print no key', async () => {
  const text = preSharedKeyText()
  const { folder, file, first } = await secretFile(text)
  const old = first.primary.id
  const printed = [await keyring('add', file)]
  const added = await read(file)
  const id = added.keys[1]?.id
  expect(added.primary.id).toBe(old)
  printed.push(await keyring('use', file), await keyring('list', file))
  const startMs = Date.now()
  printed.push(await keyring('remove', file), await keyring('list', file))
  expect(printed.flat()).toEqual([
    ...['ok', `added key ${id}`, expect.stringContaining('"weir keyring use"')],
    ...['ok', `key ${id} is primary`, expect.stringContaining('"weir keyring remove"')],
    ...['ok', expect.stringMatching(`${old} +accepted\n${id} +primary$`)],
    ...['ok', `removed key ${old}`, expect.stringContaining('"weir keyring wait"')],
    ...['ok', expect.stringMatching(`${id} +primary\n${old} +retired`)],
  ])
  expect(printed.join(' ').replaceAll(folder, '')).not.toMatch(/[\w-]{32}/)

  const { hashSecrets, keys, retired } = await read(file)
  expect(hashSecrets).toEqual(first.hashSecrets)
  expect(keys.map((key) => key.id)).toEqual([id])
  expect(retired[0]?.untilMs).toBeGreaterThanOrEqual(startMs + 3_600_000)
  expect(retired[0]?.untilMs).toBeLessThanOrEqual(Date.now() + 3_600_000)
  expect(readFileSync(file, 'utf8')).not.toContain(Buffer.from(text).toString('base64url'))
  expect(statSync(file).mode & 0o777).toBe(0o600)
  expect(readdirSync(folder)).toEqual(['secret.key'])
})

test('a step out of order changes nothing, and names the right one', async () => {
  const { file, first } = await secretFile()
  const expectRefusal = async (reason: string, ...words: string[]) => {
    const before = readFileSync(file)
    expect(await keyring(...words)).toEqual(['configuration', expect.stringContaining(reason)])
    expect(readFileSync(file)).toEqual(before)
  }
  await expectRefusal('begin with "weir keyring add"', 'use', file)
  await expectRefusal('come first', 'remove', file)
  await keyring('add', file)
  await expectRefusal('come first', 'remove', file)
  await expectRefusal('is primary', 'remove', file, first.primary.id)
  await expectRefusal(`it has ${first.primary.id}, `, 'use', file, 'unknown')
  await expectRefusal('already exists', 'add', file, '--out', file)
  await expectRefusal('cannot be written: ENOENT', 'add', file, '--out', `${file}.d/new.key`)
  await expectRefusal('cannot be read: ENOENT', 'add', `${file}.missing`)
  await expectRefusal('standard input', 'add', '-')
  for (let keys = 2; keys < KEYS_MAX; keys++) await keyring('add', file)
  await expectRefusal('which is the maximum', 'add', file)
})

test('a repeated step does not return to the old key, but its id does', async () => {
  const { file, first } = await secretFile()
  for (const step of ['add', 'use', 'use']) await keyring(step, file)
  const { id } = (await read(file)).primary
  expect(id).not.toBe(first.primary.id)
  await keyring('use', file, first.primary.id)
  await keyring('remove', file, id)
  expect((await read(file)).keys.map((key) => key.id)).toEqual([first.primary.id])
})

test('a retired key leaves the file at the first step after its time', async () => {
  const { file } = await secretFile()
  for (const step of ['add', 'use', 'remove']) await keyring(step, file)
  const expired = readFileSync(file, 'utf8').replace(/ \d{4}-(?=\S+Z$)/m, ' 2020-')
  const copy = folderOfTest().write('secret.key', expired)
  await keyring('add', copy)
  expect((await read(copy)).retired).toEqual([])
})

test('a private key is not overwritten, and its keyring has the same key', async () => {
  const { privateKey } = generateKeyPairSync('ed25519')
  const pem = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString()
  const { folder, file, first } = await secretFile(pem)
  expect(await keyring('add', file)).toEqual(['configuration', expect.stringContaining('--out')])
  await keyring('add', file, '--out', join(folder, 'new.key'))
  expect(readFileSync(file, 'utf8')).toBe(pem)
  expect(await read(join(folder, 'new.key'))).toMatchObject({
    hashSecrets: first.hashSecrets,
    primary: first.primary,
  })
})

test('a symbolic link stays, and its target changes', async () => {
  const { folder, file } = await secretFile()
  const link = join(folder, 'link.key')
  symlinkSync(file, link)
  await keyring('add', link)
  expect(lstatSync(link).isSymbolicLink()).toBe(true)
  expect((await read(file)).keys).toHaveLength(2)
})

test.skipIf(process.getuid?.() !== 0)("root leaves the file to the node's user", async () => {
  const { file } = await secretFile()
  chownSync(file, 1234, 5678)
  await keyring('add', file)
  expect(statSync(file)).toMatchObject({ uid: 1234, gid: 5678 })
})
