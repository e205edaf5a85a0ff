import type { Architecture } from '../architecture.ts'
import { OUTAGE } from '../conditions.ts'
import { KeyBuckets } from './bucket.ts'
import { type ArchitectureModel, type ModelNetwork, runModel } from './model-network.ts'
import { StoreClient } from './store-client.ts'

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
  run: (input) => runModel(input, (world) => replicatedStore(world, 'open')),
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
  run: (input) => runModel(input, (world) => replicatedStore(world, 'local')),
}

function replicatedStore(world: ModelNetwork, fallback: 'open' | 'local'): ArchitectureModel {
  const [primary, replica] = [world.addHost(0), world.addHost(0)]
  const buckets = new KeyBuckets()
  const ownBuckets = world.servers.map(() => new KeyBuckets(1 / world.servers.length))
  const clientsOf = (store: number) =>
    world.servers.map((node) => new StoreClient(world, node, store))
  let clients = clientsOf(primary)
  world.scheduleAfter(OUTAGE.fromMs + FAILOVER_MS, () => {
    clients = clientsOf(replica)
  })
  return {
    criticalHost: primary,
    check(arrival, answer) {
      const { node, key, cost } = arrival
      const takeFrom = (from?: KeyBuckets) => from?.of(key).take(cost, world.nowMs) === true
      const withoutStore = () => fallback === 'open' || takeFrom(ownBuckets[node])
      clients[node]?.request(
        () => world.decide(arrival, takeFrom(buckets)),
        (result) => answer(result ?? world.decide(arrival, withoutStore())),
      )
    },
  }
}
