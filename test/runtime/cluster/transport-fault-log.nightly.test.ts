import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pino } from 'pino'
import { expect, test } from 'vitest'
import { startTestNode } from '../../support/in-process/test-node.ts'
import { until } from '../../support/network/libp2p-transports.ts'

test('a node with another secret is named as the probable cause of a failed handshake', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'weir-secrets-'))
  const lines: { readonly event: string; readonly msg?: string }[] = []
  const log = pino({ base: null }, { write: (line: string) => lines.push(JSON.parse(line)) })
  const start = (name: string, seeds: readonly string[]) => {
    const secretFile = join(folder, name)
    const secret = `/key/swarm/psk/1.0.0/\n/base16/\n${name.repeat(32)}\n`
    writeFileSync(secretFile, secret, { mode: 0o600 })
    const rules = [{ name: 'r', limits: [{ rate: { count: 1, periodMs: 1_000 }, burst: 1 }] }]
    return startTestNode({ name, rules, log, cluster: { secretFile, seeds } })
  }
  const first = await start('aa', [])
  const second = await start('bb', first.peerAddresses)
  const hasFailed = () => lines.some(({ event }) => event === 'handshake_failed')
  await until('the handshake has failed twice', hasFailed, 20_000)
  const failure = lines.find(({ event }) => event === 'handshake_failed')
  expect(failure?.msg).toContain('it has another secret')
  await Promise.all([first.close(), second.close()])
  rmSync(folder, { recursive: true })
})
