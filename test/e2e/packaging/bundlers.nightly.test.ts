import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import { withoutOptions } from '../../../bench/harness/weir-process.ts'
import { LARGE_BYTES_MIN } from '../../../src/base/documents/yaml-document.ts'
import { currentRelease } from '../../../src/base/release.ts'
import type { ClusterStatus } from '../../../src/index.ts'
import { packedWeir, runIn } from '../../applications/install.ts'
import { freePorts } from '../../chaos/free-ports.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { prepareFolder } from '../../support/installation/installed-command.ts'
import { expectOneLimit, ONE_LIMIT_RULES } from '../../support/processes/one-limit.ts'
import { stopProcess } from '../../support/processes/real-node.ts'
import { folderOfTest, temporaryFolder } from '../../support/temporary-folder.ts'

// An application with a node in it, bundled without special settings, in a folder without packages.

const IMPORTS = {
  'app.mjs': `import { createNode } from 'weir'
    import * as express from 'weir/express'
    import * as fastify from 'weir/fastify'
    import * as web from 'weir/fetch'`,
  'app.cjs': `const { createNode } = require('weir')
    const express = require('weir/express')
    const fastify = require('weir/fastify')
    const web = require('weir/fetch')`,
}
const APPLICATION = `
  const { listen, admin, ...options } = JSON.parse(process.argv[2])
  createNode(options).then(async (node) => {
    await node.listen(listen)
    await node.listenAdmin(admin)
    await node.reload()
    console.log([express, fastify, web].map((adapter) => typeof adapter.rateLimit).join())
  })`

/** So many that another thread would read the file. */
const OVERRIDES = Array.from(
  { length: LARGE_BYTES_MIN / 32 },
  (_, index) => `  - { rule: shared, key: customer-${index}, limits: [{ rate: 7/d }] }\n`,
)
const RULES = `${ONE_LIMIT_RULES}overrides:\n${OVERRIDES.join('')}`

const ESBUILD = 'esbuild --bundle --platform=node --log-level=warning --outfile=FOLDER/MAIN'
const WEBPACK = 'webpack --target node --mode production --stats errors-warnings -o FOLDER'

const project = temporaryFolder()

beforeAll(async () => {
  project.write('package.json', '{}')
  for (const [name, imports] of Object.entries(IMPORTS)) project.write(name, imports + APPLICATION)
  const packages = ['esbuild', 'webpack', 'webpack-cli', await packedWeir()]
  await runIn(project.folder, ['npm', 'install', '--no-audit', '--no-fund', ...packages])
})

test.each([
  ['esbuild makes CommonJS', `${ESBUILD} app.mjs`, 'main.js'],
  ['esbuild makes a minified ES module', `${ESBUILD} --format=esm --minify app.mjs`, 'main.mjs'],
  ['esbuild minifies CommonJS', `${ESBUILD} --minify app.cjs`, 'main.js'],
  ['webpack bundles an ES module', `${WEBPACK} ./app.mjs`, 'main.js'],
  ['webpack bundles CommonJS', `${WEBPACK} ./app.cjs`, 'main.js'],
])(
  'if %s, two processes are one cluster with a live page',
  async (_, command, main) => {
    const { folder } = folderOfTest()
    const words = command.replace('FOLDER', folder).replace('MAIN', main).split(' ')
    const { status, stdout, stderr } = spawnSync('npx', words, {
      cwd: project.folder,
      encoding: 'utf8',
    })
    const warnings = (stdout + stderr).replace('webpack compiled successfully', '').trim()
    expect({ status, warnings }).toEqual({ status: 0, warnings: '' })

    await prepareFolder(folder, RULES)
    const [seed = ''] = await freeAddresses(1)
    const program = join(folder, main)
    const first = await start(program, 'n1', { listen: [seed] })
    const second = await start(program, 'n2', { listen: await freeAddresses(1), seeds: [seed] })

    const releases = async () => {
      const { members } = await fetchJson<ClusterStatus>(`${first.admin}/api/v1/cluster`)
      return members.map(({ release }) => release)
    }
    await expect.poll(releases).toEqual([currentRelease(), currentRelease()])
    const gate = await fetch(`${second.url}/v1/gate?rule=shared&key=customer-2000`)
    expect(gate.headers.get('ratelimit-policy')).toContain('q=7')
    for (const path of ['', 'ui/page.js', 'ui/style.css', 'ui/inter-400.woff2', 'metrics']) {
      const file = await fetch(`${first.admin}/${path}`)
      expect(file.status, path).toBe(200)
      expect((await file.bytes()).length, path).toBeGreaterThan(5_000)
    }
    await expectOneLimit([first, second])
  },
  600_000,
)

async function freeAddresses(count: number): Promise<string[]> {
  return (await freePorts(count)).map((port) => `127.0.0.1:${port}`)
}

async function start(program: string, name: string, peers: object) {
  const [listen, admin] = await freeAddresses(2)
  const cluster = { ...peers, secretFile: 'secret.key' }
  const options = JSON.stringify({
    name,
    rules: 'rules.yaml',
    dataDir: 'none',
    listen,
    admin,
    cluster,
  })
  const child = spawn(process.execPath, [program, options], {
    cwd: join(program, '..'),
    env: withoutOptions(process.env),
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const kill = () => stopProcess(child, 'SIGKILL')
  onTestFinished(kill)
  const [printed] = await Promise.race([once(child.stdout, 'data'), once(child, 'exit')])
  expect(`${printed}`).toBe('function,function,function\n')
  return { name, url: `http://${listen}`, admin: `http://${admin}`, kill }
}
