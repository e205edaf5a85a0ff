import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { buildDataServer } from '../../../src/protocols/http/data-server.ts'
import { RateLimitHeaders } from '../../../src/protocols/http/rate-limit-headers.ts'
import { RecentChecks } from '../../../src/protocols/http/routes/check/recent-checks.ts'
import { CheckStream } from '../../../src/protocols/http/stream/check-stream.ts'
import { Throttle } from '../../../src/protocols/redis/commands/throttle.ts'
import {
  ConnectionQueue,
  RedisConnection,
} from '../../../src/protocols/redis/server/redis-connection.ts'
import { buildServers, postCheck } from '../http/http-servers.ts'
import type { ClusterNode } from './memory-cluster.ts'

export const PROTOCOLS = ['library', 'HTTP', 'batch', 'stream', 'Redis', 'Envoy'] as const

/** Takes one token of a key. Resolves to the number of remaining tokens. */
type Take = (key: string) => Promise<number | undefined>

/**
 * A client of each protocol for a node in virtual time. The node needs a rule `api` of `100/d`, which
 * accepts limits in requests, and has the descriptor `user` as its key.
 */
export async function protocolClients(
  node: ClusterNode,
): Promise<Record<(typeof PROTOCOLS)[number], Take>> {
  const { checks, driver, status, envoy } = node
  const dependencies = { ...buildServers().dependencies, checks, driver, status }
  const server = buildDataServer(dependencies, {})
  await server.ready()
  const rule = 'api'
  return {
    async library(key) {
      const result = await checks.check({ rule, key })
      return result.type === 'answer' ? result.remaining : undefined
    },
    HTTP: async (key) => remainingIn((await postCheck(server, { rule, key })).body),
    batch: async (key) => remainingIn((await postCheck(server, { checks: [{ rule, key }] })).body),
    async stream(key) {
      const { socket, reply } = socketWith(`${JSON.stringify([[1, 2_000, { rule, key }]])}\n`)
      const headers = new RateLimitHeaders(status, 'draft-11')
      new CheckStream(socket, {
        ...dependencies,
        headers,
        recentChecks: new RecentChecks(),
        isShed: () => false,
      })
      return remainingIn(await reply)
    },
    async Redis(key) {
      const { socket, reply } = socketWith(`CL.THROTTLE ${key} 99 100 86400\r\nPING\r\n`)
      new RedisConnection(
        1,
        socket as Socket,
        {
          ...dependencies,
          throttle: new Throttle({ ...dependencies, rule }),
          nodeName: status.name,
          tokens: () => undefined,
          countUnauthorized: () => undefined,
          turns: new ConnectionQueue(),
        },
        Date.now(),
      )
      return Number((await reply).split('\r\n:')[3])
    },
    async Envoy(key) {
      const descriptors = [{ entries: [{ key: 'user', value: key }] }]
      const reply = await envoy.shouldRateLimit(
        { domain: 'shop', descriptors, hitsAddend: 1 },
        2_000,
      )
      return 'statuses' in reply ? reply.statuses[0]?.limitRemaining : undefined
    },
  }
}

function socketWith(request: string) {
  const socket = new Duplex({ read: () => undefined })
  const reply = new Promise<string>((resolve) => {
    socket._write = (chunk, _encoding, done) => {
      resolve(String(chunk))
      done()
    }
  })
  socket.push(request)
  return { socket, reply }
}

function remainingIn(json: string): number {
  return Number(/"remaining":(\d+)/.exec(json)?.[1])
}
