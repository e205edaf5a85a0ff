import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { isAlive, within } from '../../support/processes/real-node.ts'
import { temporaryCluster } from '../../support/processes/test-clusters.ts'

// The procedure of docs/operation/security.md for tokens. keyring.slow.test.ts has that for the cluster's key.

const TOKENS = ['a1b2c3d4'.repeat(8), 'ffffffff'.repeat(8)] as const

const cluster = temporaryCluster(1)

describe('the tokens of the admin server', () => {
  test('are changed without a pause, by SIGHUP or by themselves', async () => {
    const tokenFile = join(cluster.folder, 'admin.token')
    writeFileSync(tokenFile, TOKENS[0])
    const flags = ['--peer-listen', 'none', '--admin-token-file', tokenFile]
    const node = await cluster.launch('guarded', [], flags)
    const status = async (token: string) => {
      const headers = { authorization: `Bearer ${token}` }
      return (await fetch(`${node.admin}/api/v1/cluster`, { headers })).status
    }
    expect([await status(TOKENS[0]), await status(TOKENS[1])]).toEqual([200, 401])
    writeFileSync(tokenFile, TOKENS.join('\n'))
    node.process.kill('SIGHUP')
    await within(10_000, async () => (await status(TOKENS[1])) === 200)
    expect(await status(TOKENS[0])).toBe(200)
    writeFileSync(tokenFile, TOKENS[1])
    await within(10_000, async () => (await status(TOKENS[0])) === 401)
    expect(await status(TOKENS[1])).toBe(200)
    expect(isAlive(node)).toBe(true)
  })
})
