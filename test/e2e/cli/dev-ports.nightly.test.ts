import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { expect, onTestFinished, test } from 'vitest'
import { WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'
import type { DevAnnouncement } from '../../../src/cli/dev/output.ts'

// In a network namespace, where the usual ports of the demo belong to the test.

const TWO_DEMOS = `ip link set lo up
for _ in 1 2; do ("$@" || echo "exit code $?") & done
wait`

test('two demos that start at the same moment both run', async ({ skip }) => {
  const { status } = spawnSync('unshare', ['--net', 'ip', 'link', 'set', 'lo', 'up'])
  skip(status !== 0, 'needs root, unshare and ip')
  const dev = [process.execPath, WEIR_COMMAND, 'dev', '--nodes', '2', '--json']
  const shell = spawn('unshare', ['--net', 'sh', '-c', TWO_DEMOS, 'sh', ...dev], {
    stdio: ['ignore', 'pipe', 'ignore'],
    detached: true,
  })
  const closed = once(shell, 'close')
  onTestFinished(async () => {
    if (shell.pid !== undefined && shell.exitCode === null) process.kill(-shell.pid, 'SIGTERM')
    shell.stdout.resume()
    await closed
  })

  const urls: string[] = []
  for await (const line of createInterface({ input: shell.stdout })) {
    expect(line).toMatch(/^\{/)
    const { nodes } = JSON.parse(line) as DevAnnouncement
    urls.push(...nodes.flatMap(({ http, admin }) => [http, admin]))
    if (urls.length === 8) break
  }
  const ports = new Set(urls.map((url) => new URL(url).port))
  expect(ports.size).toBe(8)
  expect([...ports]).toEqual(expect.arrayContaining(['8080', '8081', '9090', '9091']))
})
