import type { Architecture } from '../architecture.ts'
import { OUTAGE } from '../conditions.ts'
import { KeyBuckets } from './bucket.ts'
import { type ArchitectureModel, type ModelNetwork, runModel } from './model-network.ts'
import { StoreClient } from './store-client.ts'

/**
 * One store holds all buckets and decides every check in a script: Redis with
 * rate-limiter-flexible, redis-cell, Envoy's ratelimit service, upstash. It is exact while it
 * responds. If it does not respond, everything is admitted.
 *
 * Simplifications: the store needs no time to decide and has no queue. Refusals are not cached,
 * although some products save messages that way. After the outage the store's replica has the
 * complete state.
 */
export const centralStoreOpen: Architecture = {
  name: 'central store, fails open',
  description:
    'one store decides every check; while it is unreachable every check passes (Redis, upstash)',
  splitBehaviour: 'the side with the store is exact, the other side has no limit at all',
  run: (input) => runModel(input, (world) => centralStore(world, 'open')),
}

/** The same, but if the store does not respond, every check fails with an error. */
export const centralStoreClosed: Architecture = {
  name: 'central store, fails closed',
  description:
    'one store decides every check; while it is unreachable every check fails (Redis, rate-limiter-flexible)',
  splitBehaviour: 'the side with the store is exact, the other side is down',
  run: (input) => runModel(input, (world) => centralStore(world, 'closed')),
}

/**
 * From the loss of the primary until all servers ask the replica. This assumes Sentinels that are tuned
 * to wait about a second for the primary. By default they wait 30 s.
 */
const FAILOVER_MS = 3_000

/**
 * Redis with a replica that Sentinel promotes. A server that reaches no primary admits everything.
 *
 * All simplifications favour Redis: the replica has every count, and both are on the larger side of
 * the split, so there are never two primaries. The messages of replication and Sentinel are not counted.
 */
export const replicatedStoreOpen: Architecture = {
  name: 'Redis + replica, fails open',
  description: `one store decides every check, and its replica takes over after ${FAILOVER_MS / 1_000} s; without a store every check passes (Redis with Sentinel)`,
  splitBehaviour: 'the side with the store is exact, the other side has no limit at all',
  run: (input) => runModel(input, (world) => centralStore(world, 'open', FAILOVER_MS)),
}

/**
 * The same, but a server that reaches no primary enforces 1/N of the limit by itself, like the
 * `insuranceLimiter` of rate-limiter-flexible. For that, it must know the number of servers.
 */
export const replicatedStoreLocal: Architecture = {
  name: 'Redis + replica, local 1/N',
  description:
    'the same, but without a store every server has its own bucket with 1/N of the limit (rate-limiter-flexible)',
  splitBehaviour: 'the side with the store applies the whole limit, the other side its share',
  run: (input) => runModel(input, (world) => centralStore(world, 'local', FAILOVER_MS)),
}

/** `failoverMs`: after this time of the outage, a replica takes over. Without it, there is no replica. */
function centralStore(
  world: ModelNetwork,
  fallback: 'open' | 'closed' | 'local',
  failoverMs?: number,
): ArchitectureModel {
  const primary = world.addHost(0)
  const buckets = new KeyBuckets()
  const ownBuckets = world.servers.map(() => new KeyBuckets(1 / world.servers.length))
  const clientsOf = (store: number) =>
    world.servers.map((node) => new StoreClient(world, node, store))
  let clients = clientsOf(primary)
  if (failoverMs !== undefined) {
    const replica = world.addHost(0)
    world.scheduleAfter(OUTAGE.fromMs + failoverMs, () => {
      clients = clientsOf(replica)
    })
  }
  return {
    criticalHost: primary,
    check(arrival, answer) {
      const { node, key, cost } = arrival
      const takeFrom = (from?: KeyBuckets) => from?.of(key).take(cost, world.nowMs) === true
      const withoutStore = () => {
        if (fallback === 'closed') return 'failed'
        return world.decide(arrival, fallback === 'open' || takeFrom(ownBuckets[node]))
      }
      clients[node]?.request(
        () => world.decide(arrival, takeFrom(buckets)),
        (result) => answer(result ?? withoutStore()),
      )
    },
  }
}

/**
 * Every server limits its own requests and does not know the others: nginx `limit_req`, Envoy's
 * local rate limit, express-rate-limit with its memory store. A client that reaches all N servers
 * gets N times the limit.
 */
export const localFullLimit: Architecture = {
  name: 'local',
  description: 'every server has its own bucket with the whole limit (nginx, express-rate-limit)',
  splitBehaviour: 'no change: up to N times the limit, as always',
  run: (input) => runModel(input, (world) => localModel(world, 1)),
}

/**
 * The same with 1/N of the limit for each of N servers, so the sum is always correct. A server with
 * more demand refuses it while other servers have tokens left. N is the number of deployed servers.
 * If N were the number of live servers, each side of a split would get the whole limit.
 */
export const localSplitLimit: Architecture = {
  name: 'local, split 1/N',
  description: 'every server has its own bucket with 1/N of the limit (static shares)',
  splitBehaviour:
    'no change: never above the limit, but wrong refusals if demand is uneven, as always',
  run: (input) => runModel(input, (world) => localModel(world, 1 / input.nodes)),
}

function localModel(world: ModelNetwork, share: number): ArchitectureModel {
  const servers = world.servers.map(() => new KeyBuckets(share))
  return {
    check(arrival, answer) {
      const { node, key, cost } = arrival
      const allowed = servers[node]?.of(key).take(cost, world.nowMs) === true
      answer(world.decide(arrival, allowed))
    },
    onRestart(node) {
      servers[node] = new KeyBuckets(share)
    },
  }
}
