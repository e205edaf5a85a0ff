import { once } from 'node:events'
import { cpSync } from 'node:fs'
import { get } from 'node:http'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { installPython, noPython, PYTHON_PACKAGE, pythonWith } from '../clients/python-package.ts'
import { SMALL_TABLES } from '../support/core/nodes.ts'
import { nodesToClose } from '../support/in-process/nodes-to-close.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { Instance } from './instance.ts'

const { folder } = temporaryFolder()
const nodes = nodesToClose()
const PACKAGES = [
  `${PYTHON_PACKAGE}[rest-framework]`,
  'flask',
  'fastapi',
  'gunicorn>=27',
  'uvicorn',
]
let installed: Promise<void> | undefined

async function statusOf(socketPath: string, path: string): Promise<number> {
  const request = get({ socketPath, path, agent: false, headers: { host: '127.0.0.1' } })
  const [response] = await once(request, 'response')
  return response.resume().statusCode
}

test.for([
  ['flask', 'gunicorn app:app --no-control-socket --bind unix:app.sock', 'ProxyFix'],
  ['fastapi', 'uvicorn app:app --uds app.sock', '--forwarded-allow-ips'],
  ['django', 'gunicorn app:application --no-control-socket --bind unix:app.sock', 'NUM_PROXIES'],
] as const)(
  '%s on a Unix socket has one limit for all, and logs the remedy once',
  async ([name, server, remedy], { skip }) => {
    skip(noPython !== undefined, noPython)
    installed ??= installPython(folder, ...PACKAGES)
    await installed
    const project = join(folder, `${name}-project`)
    cpSync(join(import.meta.dirname, name), project, { recursive: true })
    const rules = [{ name: 'api', limits: [{ rate: '2/d' }] }]
    const url = await (await nodes.create({ ...SMALL_TABLES, rules })).listen('127.0.0.1:0')
    const command = [...pythonWith(folder), '-m', ...server.split(' ')]
    const instance = new Instance(command, project, 0, [url])
    onTestFinished(() => instance.stop())
    const send = (path: string) => statusOf(join(project, 'app.sock'), path)
    await expect.poll(() => send('/health')).toBe(200)

    expect([await send('/api'), await send('/api'), await send('/api')]).toEqual([200, 200, 429])
    await expect
      .poll(() => instance.log.match(/no client address.*/g))
      .toEqual([expect.stringContaining(remedy)])
  },
)
