import { generateKeyPairSync } from 'node:crypto'
import { readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pino } from 'pino'
import { expect, test } from 'vitest'
import { preSharedKeyText } from '../../../../src/cli/commands/keygen.ts'
import type { NodeStatus } from '../../../../src/runtime/node-api.ts'
import { outputOf } from '../../../cli/command-output.ts'
import { nodesToClose } from '../../../support/in-process/nodes-to-close.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

const { folder, write } = temporaryFolder()
const nodes = nodesToClose()
const rules = { version: 1, rules: [{ name: 'quota', limits: [{ rate: '100/d' }] }] } as const

async function start(secretFile: string) {
  const lines: { event: string; msg: string }[] = []
  const log = pino({}, { write: (line) => lines.push(JSON.parse(line)) })
  const node = await nodes.create({ rules, log, cluster: { secretFile } })
  const post = async (url: string, payload: object) =>
    (await node.app.inject({ method: 'POST', url, payload })).json()
  return {
    node,
    logged: (event: string) => lines.filter((line) => line.event === event).map(({ msg }) => msg),
    keyring: async () =>
      (await node.admin.inject('/api/v1/status')).json<NodeStatus>().keyrings?.[0],
    reserve: async () => (await post('/v1/reserve', { rule: 'quota', key: 'a' })).reservation,
    settle: (reservation: string) => post('/v1/settle', { reservation, cost: 1 }),
  }
}

test('an unusable file changes nothing, and is reported until it is corrected', async () => {
  const text = preSharedKeyText()
  const file = write('unusable.key', text)
  const { node, logged, keyring } = await start(file)
  const before = await keyring()
  for (const [content, reason] of [
    ['', 'is not a pre-shared key'],
    ['weir keyring 1\n', 'is incomplete'],
    [preSharedKeyText(), 'restore the previous file, and change its key with "weir keyring add"'],
    [undefined, 'cannot be read'],
  ] as const) {
    if (content === undefined) rmSync(file)
    else writeFileSync(file, content)
    await node.renewCredentials()
    expect(logged('keyring_refused').at(-1)).toContain(reason)
    expect(await keyring()).toEqual({ ...before, refused: expect.stringContaining(reason) })
  }
  for (const copy of [text.replaceAll('\n', '\r\n'), text.trimEnd(), text]) {
    writeFileSync(file, copy)
    await node.renewCredentials()
    expect(await keyring()).toEqual(before)
  }
  expect(logged('keyring_changed')).toEqual([])
})

test('a renewed private key is not applied, and the log says how to leave it', async () => {
  const pem = () =>
    generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' })
  const { node, logged } = await start(write('tls.key', pem()))
  write('tls.key', pem())
  await node.renewCredentials()
  expect(logged('keyring_refused').at(-1)).toContain('weir keyring add OLD --out secret.key')
})

test('a node notices a new link to the folder of its file, as Kubernetes makes it', async () => {
  const first = write('mount/..1/secret.key', preSharedKeyText())
  const second = write('mount/..2/secret.key', readFileSync(first))
  await outputOf('keyring', 'add', second)
  const mounted = (name: string) => join(folder, 'mount', name)
  symlinkSync('..1', mounted('..data'))
  symlinkSync('..data/secret.key', mounted('secret.key'))
  const { node, keyring } = await start(mounted('secret.key'))
  await node.renewCredentials()
  symlinkSync('..2', mounted('..next'))
  renameSync(mounted('..next'), mounted('..data'))
  rmSync(mounted('..1'), { recursive: true })
  await expect.poll(async () => (await keyring())?.keys).toHaveLength(2)
})

test('ids of a removed key settle until its time, and not at all without its line', async () => {
  const text = preSharedKeyText()
  const file = write('retiring.key', text)
  const { node, reserve, settle } = await start(file)
  const holder = await start(write('kept.key', text))
  const open = await reserve()
  for (const step of ['add', 'use', 'remove']) await outputOf('keyring', step, file)
  await node.renewCredentials()
  expect(await settle(open)).toMatchObject({ again: false })
  expect(await holder.settle(await reserve())).toMatchObject({ code: 'invalid_reservation' })

  for (const [line, replacement, code] of [
    [/ \d{4}-(?=\S+Z$)/m, ' 2020-', 'reservation_expired'],
    [/^retired .*/m, '', 'invalid_reservation'],
  ] as const) {
    writeFileSync(file, readFileSync(file, 'utf8').replace(line, replacement))
    await node.renewCredentials()
    expect(await settle(await holder.reserve())).toMatchObject({ code })
  }
})
