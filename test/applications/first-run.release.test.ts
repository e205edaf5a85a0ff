import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { startWeir } from '../../bench/harness/weir-process.ts'
import { freePorts } from '../chaos/free-ports.ts'
import { buildWithWeir, WITHOUT_GO } from '../clients/go-module.ts'
import { noPython, PYTHON_PACKAGE } from '../clients/python-package.ts'
import { runInShell } from '../support/manual/first-steps.ts'
import {
  type DevNode,
  example,
  killOwner,
  lineOf,
  withPortsOf,
} from '../support/manual/page-examples.ts'
import { stopProcess } from '../support/processes/real-node.ts'
import { folderOfTest } from '../support/temporary-folder.ts'
import { runIn } from './install.ts'
import { Instance } from './instance.ts'

// The steps from a clone to the first 429, as the pages for Python and Go give them.

const python = 'docs/applications/python.md'
const go = 'docs/applications/go.md'
const TIMEOUT_MS = 300_000
const SIX_REQUESTS =
  "for i in 1 2 3 4 5 6; do curl -s -o /dev/null -w '%{http_code} ' 127.0.0.1:3000/api; done"

interface Steps {
  readonly rules: string
  /** Starts the application at port 3000. */
  readonly start: string
}

async function follow(steps: Steps, { folder, write }: ReturnType<typeof folderOfTest>) {
  const flags = ['--json', '--port', '0', '--rules', write('rules.yaml', steps.rules)]
  const dev = await startWeir<{ nodes: DevNode[] }>(['dev', ...flags])
  onTestFinished(() => stopProcess(dev.process, 'SIGTERM'))
  const { nodes } = dev.announcement
  const [port = 0] = await freePorts(1)
  const withPorts = (text: string) => withPortsOf(nodes, text).replace(/\b3000\b/g, `${port}`)
  // The commands of the page must name the nodes.
  const application = new Instance(['sh', '-ec', withPorts(steps.start)], folder, port, [])
  onTestFinished(() => application.stop())
  await application.ready()
  const send = async () => (await runInShell(withPorts(SIX_REQUESTS))).trim()

  expect(await send(), application.log).toBe('200 200 200 200 200 429')
  await killOwner(nodes, 'api', '127.0.0.1/32', 5)
  expect(await send(), application.log).toBe('429 429 429 429 429 429')
}

test.for(['fastapi', 'flask'])(
  'the steps for %s give the answers of the page',
  { timeout: TIMEOUT_MS },
  async (framework, { skip }) => {
    skip(noPython !== undefined, noPython)
    const project = folderOfTest()
    copyFileSync(join(import.meta.dirname, framework, 'app.py'), join(project.folder, 'app.py'))
    const commands = example(python, 'sh', 'export WEIR_URL')
    const [install, run] = lineOf(commands, framework).split(' && ')
    const activate = '. .venv/bin/activate'
    const setup = ['python3 -m venv .venv', activate, `pip install '${PYTHON_PACKAGE}'`, install]
    await runIn(project.folder, ['sh', '-ec', setup.join('\n')])
    const steps = {
      rules: example(python, 'yaml', 'name: api'),
      start: [activate, lineOf(commands, 'export'), run].join('\n'),
    }
    await follow(steps, project)
  },
)

test('the steps for Go give the answers of the page', { timeout: TIMEOUT_MS }, async ({ skip }) => {
  skip(WITHOUT_GO !== undefined, WITHOUT_GO)
  const project = folderOfTest()
  copyFileSync(join(import.meta.dirname, 'go/main.go'), join(project.folder, 'main.go'))
  await buildWithWeir(project.folder)
  const steps = {
    rules: example(go, 'yaml'),
    start: example(go, 'sh', 'go run'),
  }
  await follow(steps, project)
})
