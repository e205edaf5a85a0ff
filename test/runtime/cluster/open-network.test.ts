import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pino } from 'pino'
import { expect, onTestFinished, test } from 'vitest'
import { type Network, openNetwork } from '../../../src/runtime/cluster/open-network.ts'
import { freePorts } from '../../chaos/free-ports.ts'

const KEY = `/key/swarm/psk/1.0.0/\n/base16/\n${'0123456789abcdef'.repeat(4)}`

test.each([':0', ':PORT', '/ip4/127.0.0.1/tcp/0'])(
  'a network that listens at %s opens again with the same address',
  async (address) => {
    const folder = mkdtempSync(join(tmpdir(), 'weir-network-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    const secretFile = join(folder, 'swarm.key')
    writeFileSync(secretFile, KEY, { mode: 0o600 })
    const listen = [address.replace('PORT', `${(await freePorts(1))[0]}`)]
    const addressOf = async ({ transport, close }: Network) => {
      const [first] = transport?.addresses ?? []
      await close()
      return first
    }
    const network = await openNetwork({ secretFile, listen }, pino({ level: 'silent' }))
    const first = await addressOf(network)
    expect(first).toMatch(/\/tcp\/[1-9]/)
    expect(await addressOf(await network.openAgain())).toBe(first)
  },
)
