import { execFile } from 'node:child_process'
import { createServer } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { gunzipSync } from 'node:zlib'
import { expect, onTestFinished, test } from 'vitest'
import { listenLocally } from '../../support/http/test-servers.ts'
import { repository } from '../../support/repository-copy.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'

const ADVISORY = { id: 1, title: 'Planted', url: '', severity: 'low', vulnerable_versions: '*' }

/** Scans the build with a registry that has these advisories. */
async function scan(advisories: object) {
  let asked: Record<string, string[]> = {}
  const registry = createServer(async (request, response) => {
    if (request.url?.endsWith('/advisories/bulk') !== true) return response.writeHead(404).end()
    asked = JSON.parse(`${gunzipSync(await buffer(request))}`)
    return response.end(JSON.stringify(advisories))
  })
  onTestFinished(() => void registry.close())
  const env = {
    ...process.env,
    npm_config_registry: `http://127.0.0.1:${await listenLocally(registry)}`,
    npm_config_noproxy: '127.0.0.1',
    npm_config_cache: folderOfTest().folder,
  }
  return new Promise<{ hasFailed: boolean; output: string; asked: typeof asked }>((resolve) => {
    execFile(
      process.execPath,
      ['scripts/advisories.mjs'],
      { cwd: repository, env },
      (error, out, errors) => resolve({ hasFailed: error !== null, output: out + errors, asked }),
    )
  })
}

test('the scan asks about the bundled libraries only, and passes without an advisory', async () => {
  const { hasFailed, output, asked } = await scan({})
  expect(hasFailed, output).toBe(false)
  expect(asked).toMatchObject({ libp2p: ['2.10.0'], '@libp2p/tcp': ['10.1.19'] })
  expect(asked).not.toHaveProperty('vitest')
})

test('the scan fails with an advisory, and names it', async () => {
  const { hasFailed, output } = await scan({ libp2p: [ADVISORY] })
  expect([hasFailed, output]).toEqual([true, expect.stringMatching(/libp2p.*Planted/s)])
})
