import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test, vi } from 'vitest'
import { freePort } from '../../bench/harness/program.ts'
import { example } from '../support/manual/page-examples.ts'
import { PATIENCE_MS } from '../support/patience.ts'
import { Program } from '../support/proxies/proxy-program.ts'

const LINE = { level: 'info', event: 'started', msg: `it's "ready"` }

const folder = mkdtempSync(join(tmpdir(), 'weir-logs-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

test('syslog-ng sends the log as docs/operation/logs.md says', async ({ skip }) => {
  // Installing it would replace the log service of this machine.
  const { status, stdout } = spawnSync('syslog-ng', ['--version'], { encoding: 'utf8' })
  if (status !== 0) return skip('syslog-ng is not on the path')
  if (!/^Available-Modules:.*[ ,]http(,|$)/m.test(stdout))
    return skip('syslog-ng lacks its HTTP module; install syslog-ng-mod-http')
  const received = new Map<string | undefined, string>()
  const server = createServer(async (request, response) => {
    received.set(request.url, Buffer.concat(await request.toArray()).toString())
    response.end()
  })
  const port = await freePort()
  await once(server.listen(port, '127.0.0.1'), 'listening')
  const [, block = ''] =
    /weir\.conf <<'END'\n(.*?)^END$/ms.exec(example('docs/operation/logs.md', 'sh', 'syslog-ng')) ??
    []
  const [log, config] = [join(folder, 'weir.log'), join(folder, 'syslog-ng.conf')]
  writeFileSync(log, `${JSON.stringify(LINE)}\n`)
  const source = `source s_src { file("${log}" program-override("weir") flags(no-parse)); };`
  const local = block.replaceAll(/10\.0\.0\.8:\d+/g, `127.0.0.1:${port}`)
  writeFileSync(config, `@version: 3.38\n${source}\n${local}`)
  const files = ['persist-file', 'pidfile', 'control'].map((it) => `--${it}=${join(folder, it)}`)
  const program = new Program(
    'syslog-ng',
    ['--foreground', `--cfgfile=${config}`, ...files],
    folder,
  )
  try {
    await vi.waitFor(() => expect(received.size).toBe(2), { timeout: PATIENCE_MS, interval: 100 })
  } finally {
    await program.stop()
    server.close()
  }
  expect(JSON.parse(received.get('/weir/_doc') ?? '')).toEqual(LINE)
  const { resourceLogs } = JSON.parse(received.get('/otlp/v1/logs') ?? '')
  const { body } = resourceLogs[0].scopeLogs[0].logRecords[0]
  expect(JSON.parse(body.stringValue)).toEqual(LINE)
})
