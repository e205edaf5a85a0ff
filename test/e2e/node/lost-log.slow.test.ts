import { spawnSync } from 'node:child_process'
import { closeSync, existsSync, openSync } from 'node:fs'
import { expect, test } from 'vitest'
import { WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'
import { EXIT_CODES } from '../../../src/base/terminal/exit-code.ts'
import { endNode } from '../../support/processes/real-node.ts'
import { emptyCluster } from '../../support/processes/test-clusters.ts'
import { readMetric } from '../../support/telemetry/metric-values.ts'

// Only Linux has a device that is always full.
test.skipIf(!existsSync('/dev/full'))(
  'a node whose log has no room answers, counts the lost lines, and stops in order',
  async () => {
    const cluster = await emptyCluster()
    const withFullLog = ['sh', '-c', 'exec "$0" "$@" 2>/dev/full']
    const node = await cluster.launch('n1', [], ['--peer-listen', 'none'], undefined, withFullLog)
    expect((await fetch(`${node.url}/v1/gate?rule=demo&key=ada`)).status).toBe(204)
    expect(await readMetric(node.admin, 'rate_limiter_log_lines_lost_total')).toBeGreaterThan(0)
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
