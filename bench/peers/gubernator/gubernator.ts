import { setTimeout as delay } from 'node:timers/promises'
import { postJson } from '../../harness/cluster.ts'
import { GoProgram } from '../../harness/go-program.ts'
import { BATCH_CHECKS, keyTexts } from '../../load/workload.ts'
import type { ClusterLimiter, NodeAddress } from './cluster-limiter.ts'
import { gubernatorCheck } from './protocol.ts'

export const gubernatorProgram = new GoProgram(
  'github.com/gubernator-io/gubernator/v2/cmd/gubernator',
  'v2.21.0',
  { toolchain: 'go1.27.3' },
)

export const gubernator: ClusterLimiter = {
  title: 'gubernator',
  protocol: 'gubernator',
  cheapest: { title: 'gRPC', protocol: 'gubernator-grpc', port: 'otherPort' },
  // Its nodes tell each other apart only by the IP address.
  hosts: ['127.0.0.1', '127.0.0.2', '127.0.0.3'],
  async start(stand, _limit, addresses) {
    const pids = await Promise.all(
      addresses.map((address) => {
        const variables = Object.entries(variablesOf(address, addresses))
        const assignments = variables.map(([name, value]) => `${name}=${value}`)
        const words = ['env', ...assignments, gubernatorProgram.file]
        return stand.listener('server', address.httpPort, words, address.host)
      }),
    )
    const [asked] = addresses as [NodeAddress]
    return {
      pids,
      memberCounts: () => Promise.all(addresses.map(memberCount)),
      async keysByOwner(count) {
        const keys = keyTexts(count)
        const owners: string[] = []
        while (owners.length < count) {
          const batch = keys.slice(owners.length, owners.length + BATCH_CHECKS)
          owners.push(...(await ownersOf(asked, batch)))
        }
        return addresses.map((address) => {
          return keys.filter((_, at) => owners[at] === grpcAddress(address))
        })
      },
    }
  },
}

/** The default hash gives one node half of all keys that count upwards. */
const PICKER = { GUBER_PEER_PICKER: 'replicated-hash', GUBER_PEER_PICKER_HASH: 'fnv1a' }
const CACHE_KEYS = 1_000_000

function variablesOf(address: NodeAddress, all: readonly NodeAddress[]) {
  const { host, httpPort, memberPort } = address
  return {
    GUBER_GRPC_ADDRESS: grpcAddress(address),
    GUBER_HTTP_ADDRESS: `${host}:${httpPort}`,
    GUBER_ADVERTISE_ADDRESS: grpcAddress(address),
    GUBER_PEER_DISCOVERY_TYPE: 'member-list',
    GUBER_MEMBERLIST_ADDRESS: `${host}:${memberPort}`,
    GUBER_MEMBERLIST_BIND_ADDRESS: `${host}:${memberPort}`,
    GUBER_MEMBERLIST_NODE_NAME: host,
    GUBER_MEMBERLIST_KNOWN_NODES: all.map((one) => `${one.host}:${one.memberPort}`).join(','),
    GUBER_INSTANCE_ID: host,
    GUBER_CACHE_SIZE: CACHE_KEYS,
    ...PICKER,
    GUBER_LOG_LEVEL: 'fatal',
    OTEL_TRACES_EXPORTER: 'none',
  }
}

function grpcAddress({ host, otherPort }: NodeAddress): string {
  return `${host}:${otherPort}`
}

async function memberCount({ host, httpPort }: NodeAddress): Promise<number> {
  const response = await fetch(`http://${host}:${httpPort}/v1/HealthCheck`)
  return ((await response.json()) as { peer_count: number }).peer_count
}

const OWNERS_MS_MAX = 20_000
const RETRY_MS = 100

/** The gRPC address of each key's owner. Takes no tokens. */
async function ownersOf(asked: NodeAddress, keys: readonly string[]): Promise<string[]> {
  const endMs = performance.now() + OWNERS_MS_MAX
  for (;;) {
    const answers = await checkWithoutHits(asked, keys)
    const failed = answers.find(({ error }) => error !== '')
    // A node that owns the key itself may leave out its address.
    if (!failed) return answers.map(({ metadata }) => metadata?.owner ?? grpcAddress(asked))
    // Soon after the start, or on a busy machine, the owner may be late.
    if (performance.now() > endMs) throw new Error(`gubernator names no owner: ${failed.error}`)
    await delay(RETRY_MS)
  }
}

interface GubernatorAnswer {
  readonly error: string
  readonly metadata?: { readonly owner?: string }
}

async function checkWithoutHits(
  { host, httpPort }: NodeAddress,
  keys: readonly string[],
): Promise<readonly GubernatorAnswer[]> {
  const requests = keys.map((key) => gubernatorCheck(key, { perSecond: 1, burst: 1 }, 0))
  const response = await postJson(`http://${host}:${httpPort}/v1/GetRateLimits`, { requests })
  return ((await response.json()) as { responses: GubernatorAnswer[] }).responses
}
