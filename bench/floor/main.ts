import cluster from 'node:cluster'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import Fastify from 'fastify'
import { Counter } from 'prom-client'
import type { ServeAnnouncement } from '../../src/cli/server/serve-context.ts'
import { addressOf, FloorNode, HOST } from './floor-node.ts'

// Takes the place of `weir serve --json` in benchmarks, and has only the routes that they use.

interface Check {
  readonly key: string
  readonly checks?: readonly Check[]
}

/** Without them Fastify loads its own, although no route has a schema. */
const NO_COMPILERS = { buildValidator: () => undefined, buildSerializer: () => undefined } as never

function flag(name: string): string | undefined {
  const at = process.argv.indexOf(`--${name}`)
  return at < 0 ? undefined : process.argv[at + 1]
}

/** The port at the end of an address. */
function portOf(address = '0'): number {
  return Number(/\d+$/.exec(address)?.[0] ?? 0)
}

async function serve(): Promise<ServeAnnouncement> {
  const secretFile = flag('secret-file')
  const node = await FloorNode.start({
    preSharedKey: secretFile === undefined ? undefined : readFileSync(secretFile),
    port: portOf(flag('peer-listen')),
    seedPorts: flag('seeds')?.split(',').map(portOf) ?? [],
  })
  const checks = new Counter({ name: 'checks_total', help: 'Checks' })
  const decide = ({ key }: Check) => {
    checks.inc()
    return { allowed: true, count: node.count(key) }
  }
  const app = Fastify({ schemaController: { compilersFactory: NO_COMPILERS } })
  app.post<{ Body: Check }>('/v1/check', ({ body }, reply) => {
    const answers = body.checks?.map((_, at) => ({ owner: `n${(at % 3) + 1}` }))
    reply.send(answers === undefined ? decide(body) : { answers })
  })
  app.get<{ Querystring: Check }>('/v1/gate', ({ query }, reply) => {
    reply.code(204).header('count', decide(query).count).send()
  })
  app.get('/readyz', (_, reply) => void reply.code(node.isReady ? 200 : 503).send())
  app.get('/api/v1/cluster', () => ({
    members: Array(node.peerCount + 1).fill({ state: 'active', linked: true }),
  }))
  const url = await app.listen({ host: HOST, port: portOf(flag('listen')) })
  const name = flag('name') ?? 'floor'
  return { name, http: [url], admin: url, peer: [addressOf(node.port)], pid: process.pid }
}

/** Workers share the port for checks, and nothing else. */
async function startWorkers(count: number): Promise<object> {
  cluster.schedulingPolicy = cluster.SCHED_NONE
  const forks = Array.from({ length: count }, () => once(cluster.fork(), 'message'))
  const workers = (await Promise.all(forks)).flat().filter(Boolean)
  return { ...workers[0], workers, pid: process.pid }
}

// Node stores the compiled code at the exit.
for (const event of ['SIGTERM', 'disconnect']) process.on(event, () => process.exit())
const workers = Number(flag('workers') ?? 1)
if (cluster.isWorker) process.send?.(await serve())
else console.log(JSON.stringify(await (workers === 1 ? serve() : startWorkers(workers))))
