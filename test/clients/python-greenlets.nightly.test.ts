import { spawn } from 'node:child_process'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { runIn } from '../applications/install.ts'
import { freePorts } from '../chaos/free-ports.ts'
import { example } from '../support/manual/page-examples.ts'
import { PATIENCE_MS } from '../support/patience.ts'
import { stopProcess } from '../support/processes/real-node.ts'
import { folderOfTest, temporaryFolder } from '../support/temporary-folder.ts'
import { playScenarios } from './play-scenarios.ts'
import {
  installPython,
  nodeWith,
  noPython,
  PYTHON_PACKAGE,
  pythonProgram,
  pythonWith,
} from './python-package.ts'
import { ScenarioNodes } from './scenario-nodes.ts'

/** The newest gunicorn has no worker for eventlet. */
const PACKAGES = ['eventlet==0.41.4', 'gevent==26.9.0', 'gunicorn==23.0.0', 'flask']
const APPLICATION = example('docs/applications/python.md', 'python', 'from weir.wsgi import')

const { folder } = temporaryFolder()
const nodes = new ScenarioNodes()
let installed: Promise<void> | undefined
afterAll(() => nodes.stop())

function install(): Promise<void> {
  installed ??= installPython(folder, PYTHON_PACKAGE, ...PACKAGES)
  return installed
}

function withName(url: string): string {
  return url.replace('127.0.0.1', 'localhost')
}

describe.for(['eventlet', 'gevent'])('%s', (library) => {
  playScenarios('Client of Python', {
    command: () => install().then(() => pythonProgram(folder, 'player.py', library)),
    skip: noPython,
  })

  test.for(['before the import', 'after the import', 'without threads'])(
    'patched %s, limits with descriptors above 1,024',
    async (patch, { skip }) => {
      skip(noPython !== undefined, noPython)
      await install()
      const [{ url }, tls] = await Promise.all([nodes.healthy(), nodes.withTls()])
      const urls = [url, withName(url), nodes.socketUrl, tls.url]
      const words = pythonProgram(folder, 'patched.py', library, patch, tls.caFile, ...urls)
      expect(JSON.parse(await runIn(folder, words))).toEqual(
        urls.map(() => ({ under_limit: 3, over_limit: 147 })),
      )
    },
  )

  test.for([
    ['in each worker', []],
    ['before the fork', ['--preload']],
  ] as const)('limits under gunicorn, imported %s', async ([, flags], { skip }) => {
    skip(noPython !== undefined, noPython)
    await install()
    const { url } = await nodeWith([{ name: 'api', limits: [{ rate: '5/d' }] }])
    const project = folderOfTest()
    project.write('app.py', APPLICATION.replace('on_failure', `deadline_ms=${PATIENCE_MS}, $&`))
    const address = `127.0.0.1:${(await freePorts(1))[0]}`
    const [program = '', ...words] = pythonWith(folder)
    const options = ['-k', library, '-w', '2', '-b', address, '--graceful-timeout', '1', ...flags]
    const server = spawn(program, [...words, '-m', 'gunicorn', ...options, 'app:app'], {
      cwd: project.folder,
      env: { ...process.env, WEIR_URL: withName(url) },
      stdio: 'ignore',
    })
    onTestFinished(() => stopProcess(server, 'SIGTERM'))
    const statusOf = async (path: string) => (await fetch(`http://${address}${path}`)).status
    await expect.poll(() => statusOf('/health')).toBe(200)
    const statuses = await Promise.all(Array.from({ length: 20 }, () => statusOf('/api')))
    expect(statuses.toSorted()).toEqual([...Array(5).fill(200), ...Array(15).fill(429)])
  })
})
