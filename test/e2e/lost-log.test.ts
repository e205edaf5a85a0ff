import { spawnSync } from 'node:child_process'
import { closeSync, existsSync, openSync } from 'node:fs'
import { afterEach, expect, test } from 'vitest'
import { WEIR_COMMAND } from '../../bench/harness/weir-process.ts'
import { EXIT_CODES } from '../../src/terminal/exit-code.ts'
import { RealCluster } from '../support/real-cluster.ts'
import { endNode, startNode } from '../support/real-node.ts'

let cluster: RealCluster | undefined
afterEach(() => cluster?.stop())

// Only Linux has a device that is always full.
test.skipIf(!existsSync('/dev/full'))(
  'a node whose log has no room answers, counts the lost lines, and stops in order',
  async () => {
    cluster = new RealCluster()
    await cluster.prepare()
    const addresses = ['--listen', '127.0.0.1:0', '--admin', '127.0.0.1:0']
    const flags = ['--rules', cluster.rulesFile, ...addresses]
    const withFullLog = ['sh', '-c', 'exec "$0" "$@" 2>/dev/full']
    const node = await startNode('n1', [...flags, '--peer-listen', 'none'], withFullLog)
    cluster.nodes.push(node)
    expect((await fetch(`${node.url}/v1/gate?rule=demo&key=ada`)).status).toBe(204)
    const metrics = await (await fetch(`${node.admin}/metrics`)).text()
    const [, lost] = /^rate_limiter_log_lines_lost_total (\d+)$/m.exec(metrics) ?? []
    expect(Number(lost)).toBeGreaterThan(0)
    expect(await endNode(node, 'SIGTERM')).toBe(EXIT_CODES.ok)
  },
)

test.skipIf(!existsSync('/dev/full'))('a command says if its output has no room', () => {
  const full = openSync('/dev/full', 'w')
  const { status, stderr } = spawnSync(process.execPath, [WEIR_COMMAND, '--help'], {
    stdio: ['ignore', full, 'pipe'],
    encoding: 'utf8',
  })
  closeSync(full)
  expect(stderr).toMatch(/^weir: the output is incomplete: ENOSPC: no space left on device/)
  expect(status).toBe(EXIT_CODES.failure)
})
