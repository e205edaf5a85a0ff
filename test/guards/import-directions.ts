/**
 * By file: what the linter forbids it to import, and what it allows. Between folders with a
 * `tsconfig.json` of their own the compiler holds the directions: see `compiler.test.ts`.
 */
export const directions: Readonly<
  Record<string, { readonly forbidden: readonly string[]; readonly allowed: readonly string[] }>
> = {
  'crdt/planted.ts': {
    forbidden: ["import 'msgpack-lite'", "import 'node:fs'"],
    allowed: ["import './fold.ts'"],
  },
  'src/core/limiter/store/planted.ts': {
    forbidden: ["import 'pino'", "import 'node:crypto'"],
    allowed: ["import '../policy.ts'", "import '../../../crdt/fold.ts'"],
  },
  'cluster/gossip/planted.ts': {
    forbidden: ["import 'libp2p'", "import 'prom-client'", "import 'node:net'"],
    allowed: [
      "import '../message.ts'",
      "import '../../crdt/fold.ts'",
      "import 'msgpackr'",
      "import 'hashring'",
      "import 'pure-rand/generator/xoroshiro128plus'",
    ],
  },
  'sim/checkers/planted.ts': {
    forbidden: ["import 'libp2p'", "import 'node:fs'"],
    allowed: ["import '../engine/simulation.ts'", "import '../../src/core/node/node.ts'"],
  },
  'sim/command/planted.ts': {
    forbidden: ["import 'libp2p'", "import { fastify } from 'fastify'", "import 'prom-client'"],
    allowed: ["import '../engine/simulation.ts'", "import 'commander'", "import 'node:fs'"],
  },
  'cluster/libp2p/planted.ts': {
    forbidden: ["import { fastify } from 'fastify'", "import 'prom-client'"],
    allowed: [
      "import '../transport.ts'",
      "import 'libp2p'",
      "import '@chainsafe/libp2p-gossipsub'",
      "import 'node:fs/promises'",
    ],
  },
  'src/runtime/planted.ts': {
    forbidden: [
      "import '../http/problem.ts'",
      "import '../cli/main.ts'",
      "import '../index.ts'",
      "import '../../sim/engine/simulation.ts'",
      "import '../../test/support/fixtures.ts'",
      "import '../../bench/load/workload.ts'",
      "import 'libp2p'",
      "import '@libp2p/interface'",
      "import '@chainsafe/libp2p-noise'",
      "import '@multiformats/multiaddr'",
      "import { fastify } from 'fastify'",
      "import 'prom-client'",
    ],
    allowed: [
      "import '../node/node.ts'",
      "import '../rules/rule-book.ts'",
      "import '../../cluster/libp2p/transport.ts'",
      "import 'node:timers'",
    ],
  },
  'src/control/managed/planted.ts': {
    forbidden: ["import '../http/problem.ts'", "import '../cli/main.ts'", "import '../index.ts'"],
    allowed: ["import '../rules/rule-book.ts'", "import '../runtime/entries/entry-store.ts'"],
  },
  'src/control/rollouts/planted.ts': {
    forbidden: ["import '../http/problem.ts'", "import '../cli/main.ts'", "import '../index.ts'"],
    allowed: ["import '../managed-limits/managed-limits.ts'"],
  },
  'src/insight/keys/top/planted.ts': {
    forbidden: ["import '../../http/problem.ts'", "import '../../cli/main.ts'"],
    allowed: ["import '../../runtime/cluster/cluster-queries.ts'"],
  },
  'src/telemetry/tracing/planted.ts': {
    forbidden: ["import '../http/problem.ts'", "import '../cli/main.ts'", "import '../index.ts'"],
    allowed: ["import '../runtime/timing/clock.ts'", "import '@opentelemetry/api'"],
  },
  'src/rules/values/planted.ts': {
    forbidden: [
      "import '../../http/problem.ts'",
      "import '../../cli/main.ts'",
      "import '../../index.ts'",
      "import 'libp2p'",
      "import { fastify } from 'fastify'",
    ],
    allowed: ["import '../../limiter/policy.ts'", "import 'temporal-polyfill'"],
  },
  'src/telemetry/metrics/planted.ts': {
    forbidden: [
      "import '../http/server.ts'",
      "import '../index.ts'",
      "import '../runtime/runtime.ts'",
      "import '../../cluster/libp2p/transport.ts'",
      "import { fastify } from 'fastify'",
      "import 'libp2p'",
    ],
    allowed: ["import 'prom-client'", "import '../../cluster/event.ts'"],
  },
  'src/protocols/http/routes/planted.ts': {
    forbidden: [
      "import '../../cli/main.ts'",
      "import '../../index.ts'",
      "import '../../node/node.ts'",
      "import '../../runtime/runtime.ts'",
      "import '../../../cluster/libp2p/transport.ts'",
      "import '../../../sim/engine/simulation.ts'",
      "import '../../../test/support/fixtures.ts'",
      "import 'libp2p'",
      "import 'prom-client'",
    ],
    allowed: [
      "import { fastify } from 'fastify'",
      "import '@fastify/type-provider-typebox'",
      "import '../../runtime/running-node.ts'",
      "import '../../limiter/check.ts'",
    ],
  },
  'src/sdk/client/planted.ts': {
    forbidden: [
      "import '../http/problem.ts'",
      "import '../runtime/runtime.ts'",
      "import '../index.ts'",
      "import '../middleware/express.ts'",
      "import { fastify } from 'fastify'",
      "import 'libp2p'",
      "import 'undici'",
      "import 'structured-headers'",
    ],
    allowed: [
      "import './client.ts'",
      "import type { Answer } from '../limiter/check.ts'",
      "import 'node:timers'",
    ],
  },
  'src/sdk/client/http/planted.ts': {
    forbidden: [
      "import '../../http/problem.ts'",
      "import '../../runtime/runtime.ts'",
      "import { fastify } from 'fastify'",
    ],
    allowed: ["import '../failure.ts'", "import '../routing/router.ts'", "import 'node:net'"],
  },
  'src/sdk/middleware/planted.ts': {
    forbidden: [
      "import '../http/server.ts'",
      "import '../runtime/runtime.ts'",
      "import '../index.ts'",
      "import '../rules/rule-book.ts'",
      "import type { FastifyRequest } from 'fastify'",
      "import 'fastify-plugin'",
      "import 'express'",
      "import 'libp2p'",
    ],
    allowed: [
      "import '../client/request-error.ts'",
      "import '../http/rate-limit-headers.ts'",
      "import '../limiter/check.ts'",
      "import '../rules/matching/ip-address.ts'",
      "import '../config/suggestion.ts'",
      "import 'structured-headers'",
      "import 'node:http'",
    ],
  },
  'src/sdk/middleware/fastify.ts': {
    forbidden: ["import { fastify } from 'fastify'", "import '../http/server.ts'"],
    allowed: [
      "import type { FastifyReply, FastifyRequest } from 'fastify'",
      "import 'fastify-plugin'",
    ],
  },
  'src/index.ts': {
    forbidden: [
      "import './cli/main.ts'",
      "import { fastify } from 'fastify'",
      "import '../sim/engine/simulation.ts'",
      "import 'libp2p'",
      "import 'prom-client'",
    ],
    allowed: [
      "import type { FastifyInstance } from 'fastify'",
      "import './runtime/runtime.ts'",
      "import './http/server.ts'",
    ],
  },
  'src/cli/planted.ts': {
    forbidden: [
      "import '../../sim/command/program.ts'",
      "import '../../test/support/fixtures.ts'",
      "import '../../bench/load/workload.ts'",
      "import { fastify } from 'fastify'",
      "import 'libp2p'",
      "import 'prom-client'",
      "export const lazily = () => import('libp2p')",
    ],
    allowed: [
      "import '../index.ts'",
      "import '../http/server.ts'",
      "import 'commander'",
      "export const later = () => import('../index.ts')",
    ],
  },
  'ui/cluster/planted.ts': {
    forbidden: [
      "import 'preact'",
      "import 'pino'",
      "import 'node:fs'",
      "import '../../test/support/fixtures.ts'",
    ],
    allowed: ["import '../dom/element.ts'", "import '../../src/runtime/node-api.ts'"],
  },
  'test/planted.ts': {
    forbidden: [],
    allowed: ["import '../sim/engine/simulation.ts'", "import 'libp2p'", "import 'prom-client'"],
  },
}
