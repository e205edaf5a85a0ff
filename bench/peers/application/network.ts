import { redisAt } from '../../harness/redis-client.ts'
import type { TestBed } from '../../harness/test-bed.ts'
import type { RelayJob } from '../../processes/relay.ts'
import { median } from '../../results/interleave.ts'
import { ROUND_TRIP_MS } from './findings.ts'

/** Returns the port at which other machines reach a port. */
export type Network = (port: number) => Promise<number>

export const loopback: Network = async (port) => port

/** The relay needs about this long to wake, read and write, in each direction. */
const RELAY_OVERHEAD_MS = 0.05
const PINGS = 500

export function startDelayedNetwork(stand: TestBed): Network {
  const relay = stand.worker<RelayJob, number>('relay', 'both')
  return (port) => relay.ask({ port, delayMs: ROUND_TRIP_MS / 2 - RELAY_OVERHEAD_MS })
}

/** Compares the median time of a `PING` over the network with that of a direct one. */
export async function measureAddedRoundTripUs(
  network: Network,
  redisPort: number,
): Promise<number> {
  const directMs = await pingMs(redisPort)
  return 1_000 * ((await pingMs(await network(redisPort))) - directMs)
}

async function pingMs(port: number): Promise<number> {
  const redis = await redisAt(port)
  try {
    const timesMs: number[] = []
    while (timesMs.length < PINGS) {
      const sentMs = performance.now()
      await redis.ping()
      timesMs.push(performance.now() - sentMs)
    }
    return median(timesMs)
  } finally {
    redis.disconnect()
  }
}
