import { chmodSync, existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { reportStarted, reportStopping } from '../../../src/cli/server/service-manager.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const { folder, write } = temporaryFolder()
const messages = join(folder, 'messages')
afterEach(() => vi.unstubAllEnvs())

test('systemd learns when the service has started, and how long it needs to stop', async () => {
  const program = write('systemd-notify', `#!/bin/sh\necho "$@" >>${messages}\n`)
  chmodSync(program, 0o755)
  vi.stubEnv('PATH', `${folder}:${process.env.PATH}`)
  const read = () => (existsSync(messages) ? readFileSync(messages, 'utf8') : '')

  reportStarted({})
  reportStarted({ NOTIFY_SOCKET: '/run/systemd/notify' })
  await vi.waitFor(() => expect(read()).toBe('READY=1\n'), PATIENCE_MS)
  reportStopping({ NOTIFY_SOCKET: '/run/systemd/notify' }, { drainMs: 10_000, workers: 3 })
  const stopping = 'READY=1\nSTOPPING=1 EXTEND_TIMEOUT_USEC=35000000\n'
  await vi.waitFor(() => expect(read()).toBe(stopping), PATIENCE_MS)
})
