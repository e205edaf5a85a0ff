import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { loadedWith, SHIPPED_FOLDERS, WINGS, wrongImports } from './import-rules.ts'
import { repository } from './planted-tree.ts'
import { filesUnder } from './repository-files.ts'

const files = SHIPPED_FOLDERS.flatMap(filesUnder)
const complaintsAbout = (path: string, text: string) => wrongImports([{ path, text }])

test('the repository has no wrong import', () => {
  expect(wrongImports(files)).toEqual([])
})

test('src/ has the wings and nothing else', () => {
  expect(readdirSync(join(repository, 'src')).sort()).toEqual([...WINGS, 'tsconfig.json'].sort())
})

describe('the library', () => {
  const loaded = loadedWith('src/index.ts', files)

  test('loads the core', () => expect(loaded).toContain('src/core/limiter/admission.ts'))

  test.each([
    ['Envoy', /^src\/protocols\/envoy\/(?!settings|setting-values|config-stream\/config-server)/],
    ["Envoy's configuration", /^src\/rules\/envoy\//],
    ['Redis', /^src\/protocols\/redis\//],
    // The parsers of the options need the ids of peers.
    ['libp2p', /^(libp2p|@libp2p(?!\/peer-id)|@chainsafe)/],
    ['OpenTelemetry', /^@opentelemetry\//],
    ['the command line', /^(src\/cli|sim)\//],
  ])('does not load %s before it is needed', (_, pattern) => {
    expect(loaded.filter((path) => pattern.test(path))).toEqual([])
  })
})

test('weir/fetch loads no module of Node and no package', () => {
  const loaded = loadedWith('src/sdk/fetch/index.ts', files)
  expect(loaded).toContain('src/sdk/client/routing/failover.ts')
  expect(loaded.filter((path) => !path.endsWith('.ts'))).toEqual([])
})

describe('an import of a higher wing is reported', () => {
  test.each([
    ['src/runtime/x.ts', "import '../protocols/envoy/response.ts'"],
    ['src/protocols/redis/x.ts', "import { run } from '../../cli/program.ts'"],
    ['src/protocols/envoy/server/x.ts', "import type { A } from '../../../compose/a.ts'"],
    ['src/protocols/http/routes/check/x.ts', "export * from '../../../../cli/main.ts'"],
    ['src/protocols/envoy/server/http2/hpack/x.ts', "await import('../../../../../sdk/a.ts')"],
    ['src/base/x.ts', "import '../../src/core/limiter/check.ts'"],
    ['src/rules/x.ts', 'import "./values/../../runtime/driver.js"'],
    ['src/control/x.ts', 'await import(`../insight/a.ts`)'],
    ['src/telemetry/x.ts', "export {} from './../runtime/driver.ts'"],
    ['src/cli/x.ts', "import { createNode } from '../index.ts'"],
  ])('%s: %s', (path, text) => {
    expect(complaintsAbout(path, text)).toEqual([
      expect.stringContaining('imports only the wings below it'),
    ])
  })

  test('with its file, line and target', () => {
    expect(complaintsAbout('src/rules/x.ts', "import './y.ts'\nimport '../cli/a.ts'")).toEqual([
      'src/rules/x.ts:2 imports src/cli/a.ts: rules imports only the wings below it',
    ])
  })
})

test.each([
  ['src/x.ts', '', 'move it into a wing'],
  ['src/runtime/x.ts', "import 'weir/client'", 'by a relative path'],
  ['src/runtime/x.ts', "import '../../dist/bin/main.js'", 'by a relative path'],
  ['src/runtime/x.ts', 'await import(name)', 'plain string'],
  ['src/runtime/x.ts', "import '../../test/support/core/nodes.ts'", 'never imports test/'],
  ['ui/x.ts', "import '../bench/main.ts'", 'imports no package'],
  ['src/cli/x.ts', "import '../../sim/command/program.ts'", 'only the command'],
  ['src/cli/x.ts', "await import('libp2p')", 'imports libp2p'],
  ['sim/command/x.ts', "import '@chainsafe/libp2p-noise'", 'imports libp2p'],
  ['src/protocols/x.ts', "import '../../cluster/libp2p/transport.ts'", 'knows the transport'],
  ['src/compose/x.ts', "import { fastify } from 'fastify'", 'types of Fastify'],
  ['src/sdk/middleware/x.ts', "import { fastify } from 'fastify'", 'types of Fastify'],
  ['src/sdk/middleware/x.ts', "import express from 'express'", 'only its types'],
  ['cluster/libp2p/x.ts', "import 'prom-client'", 'imports prom-client'],
  ['crdt/x.ts', "import 'node:fs'", 'the core imports no package'],
  ['src/core/limiter/store/x.ts', "import 'pino'", 'the core imports no package'],
  ['sim/checkers/x.ts', "import 'node:fs'", 'the core imports no package'],
  ['src/sdk/client/http/x.ts', "import 'undici'", 'no package and no node'],
  ['src/sdk/client/x.ts', "import '../middleware/express.ts'", 'no package and no node'],
  ['src/sdk/middleware/x.ts', "import '../../rules/rule-book.ts'", 'loads no node'],
  ['ui/cluster/x.ts', "import 'preact'", 'imports no package'],
])('%s may not say: %s', (path, text, reason) => {
  expect(complaintsAbout(path, text)).toEqual([expect.stringContaining(reason)])
})

test.each([
  ['src/cli/x.ts', "import '../base/release.ts'"],
  ['src/insight/keys/top/x.ts', "import '../../health/a.ts'"],
  ['src/cli/commands/sim.ts', "import '../../../sim/command/program.ts'"],
  ['src/compose/x.ts', "import type { FastifyInstance } from 'fastify'"],
  ['src/protocols/http/routes/x.ts', "import '@fastify/type-provider-typebox'"],
  ['cluster/libp2p/x.ts', "import 'libp2p'"],
  ['cluster/gossip/x.ts', "import 'pure-rand/generator/xoroshiro128plus'"],
  ['sim/command/x.ts', "import 'node:fs'"],
  ['src/sdk/client/x.ts', "import 'node:timers/promises'"],
  ['src/sdk/client/x.ts', "/** import { createClient } from 'weir/client' */"],
])('%s may say: %s', (path, text) => {
  expect(complaintsAbout(path, text)).toEqual([])
})
