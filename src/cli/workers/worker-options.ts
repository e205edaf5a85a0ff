import {
  formatPeerAddress,
  offsetPeerAddress,
  parsePeerAddress,
  parsePeerListenAddress,
} from '../../../cluster/libp2p/discovery/peer-address.ts'
import { parseSeedAddress } from '../../../cluster/libp2p/discovery/seed-address.ts'
import { SEEDS_MAX } from '../../../cluster/libp2p/resource-limits.ts'
import { NODE_NAME_BYTES_MAX } from '../../../cluster/wire/resource-limits.ts'
import type { PrintableError } from '../../base/documents/diagnostic.ts'
import { flagName } from '../../base/options/option-text.ts'
import { workerDataDir } from '../../compose/life-cycle/data-dir.ts'
import { clientAddresses } from '../../compose/options/node-configuration.ts'
import type { OptionName, ServerOptions } from '../../compose/options/option-table.ts'
import { offsetListenAddress, parseListenAddress } from '../../protocols/server/listen-address.ts'

// The options of each worker. All workers share the addresses for clients. Every other address and
// folder belongs to one worker.

const PORT_MAX = 65_535
const ALL_INTERFACES = ['::', '0.0.0.0']

/**
 * The options of each worker, as if it were started by itself. The first worker uses the given
 * addresses and folder, so that a host keeps its place on the ring and its persisted counts when
 * workers are enabled or disabled. The next workers use the next ports and subfolders. Port 0 stays
 * any free port.
 */
export function createWorkerOptions(options: ServerOptions): ServerOptions[] {
  return Array.from({ length: options.workers }, (_, index) => ({
    ...options,
    name: `${options.name}-${index + 1}`,
    admin: offsetListenAddress(options.admin, index),
    rlsMetrics: options.rlsMetrics && offsetListenAddress(options.rlsMetrics, index),
    peerListen: options.peerListen && offsetPeerAddress(options.peerListen, index),
    advertise: options.advertise.map((address) => offsetPeerAddress(address, index)),
    dataDir: options.dataDir && workerDataDir(options.dataDir, index),
    seeds: index === 0 ? options.seeds : options.seeds.filter(isUnicastSeed),
    workers: 1,
    // The parent drains all workers at once, because all answer for the shared addresses.
    drainMs: 0,
    // The other workers are seeds too, but the host has nothing to wait for if one of them has just ended.
    waitForSeeds: options.waitForSeeds && options.seeds.length > 0,
  }))
}

/** Finds reasons why these options do not work with several workers. */
export function workerConflicts(options: ServerOptions): PrintableError[] {
  const { workers, name, peerListen, seeds } = options
  if (workers === 1) return []
  if (peerListen === null) {
    const message = `workers form a cluster, and with ${flagName('peerListen')} none each would enforce the full limits: set an address, or remove ${flagName('workers')}`
    return [optionProblem('workers', 'workers_without_peers', message)]
  }
  const problems: PrintableError[] = []
  const addProblem = (option: OptionName, message: string) =>
    problems.push(optionProblem(option, 'workers_without_room', message))
  const nameBytesMax = NODE_NAME_BYTES_MAX - `-${workers}`.length
  if (name.length > nameBytesMax) {
    const fix = `use at most ${nameBytesMax} characters`
    addProblem('name', `"${name}" is too long for the suffixes -1 to -${workers}: ${fix}`)
  }
  if (seeds.length + workers - 1 > SEEDS_MAX) {
    const fix = `give at most ${SEEDS_MAX - workers + 1}, or one DNS name for all`
    addProblem(
      'seeds',
      `${seeds.length} seeds and ${workers - 1} other workers are too many: ${fix}`,
    )
  }
  const overrun = workerPorts(options).find(
    ({ port }) => port !== 0 && port + workers - 1 > PORT_MAX,
  )
  if (overrun !== undefined) {
    const fix = `use port ${PORT_MAX - workers + 1} or lower`
    addProblem(
      overrun.option,
      `${workers} workers need ${workers} ports from ${overrun.port} on: ${fix}`,
    )
  } else problems.push(...portConflicts(options))
  return problems
}

/**
 * The address at which the other workers of this host reach this one. It may differ from the
 * advertised address.
 */
export function localSeed(
  { peerListen, advertise }: ServerOptions,
  announcedAddresses: readonly string[],
): string | undefined {
  const [listening] = peerListen === null ? [] : parsePeerListenAddress(peerListen)
  if (listening === undefined || listening.port === 0 || advertise.length === 0)
    return announcedAddresses[0]
  const loopback = listening.kind === 'ip6' ? '::1' : '127.0.0.1'
  const host = ALL_INTERFACES.includes(listening.host) ? loopback : listening.host
  return formatPeerAddress({ ...listening, host, peer: undefined })
}

/**
 * Workers would share the multicast socket, and each would receive only some messages. The first
 * worker asks and informs the others.
 */
function isUnicastSeed(seed: string): boolean {
  return parseSeedAddress(seed).type !== 'multicast'
}

interface PortBinding {
  readonly option: OptionName
  readonly host: string
  readonly port: number
}

/** The TCP ports that each worker has for itself. */
function workerPorts({ admin, rlsMetrics, advertise, peerListen }: ServerOptions): PortBinding[] {
  const peers = peerListen === null ? [] : parsePeerListenAddress(peerListen).slice(0, 1)
  return [
    ...listenPort('admin', admin),
    ...(rlsMetrics === null ? [] : listenPort('rlsMetrics', rlsMetrics)),
    ...peers.map(({ host, port }) => ({ option: 'peerListen' as const, host, port })),
    ...advertise.map((address) => ({ option: 'advertise' as const, ...parsePeerAddress(address) })),
  ]
}

function listenPort(option: OptionName, address: string): PortBinding[] {
  const parsed = parseListenAddress(address)
  return parsed.type === 'tcp' ? [{ option, host: parsed.host, port: parsed.port }] : []
}

/** Finds two workers, or a worker and the shared addresses, on the same port. */
function portConflicts(options: ServerOptions): PrintableError[] {
  const usedPorts = clientAddresses(options).flatMap(({ option, address }) =>
    listenPort(option, address),
  )
  for (const [index, worker] of createWorkerOptions(options).entries()) {
    for (const binding of workerPorts({ ...worker, advertise: [] })) {
      const other = usedPorts.find((used) => isSamePort(used, binding))
      if (other !== undefined && index > 0) {
        const message = `worker ${index + 1} needs port ${binding.port}, which ${flagName(other.option)} also uses: keep ${options.workers} consecutive ports free`
        return [optionProblem(binding.option, 'workers_without_room', message)]
      }
      usedPorts.push(binding)
    }
  }
  return []
}

function isSamePort(one: PortBinding, other: PortBinding): boolean {
  if (one.port === 0 || one.port !== other.port) return false
  const isEverywhere = [one, other].some(({ host }) => ALL_INTERFACES.includes(host))
  return isEverywhere || one.host === other.host
}

function optionProblem(
  option: OptionName,
  code: PrintableError['code'],
  message: string,
): PrintableError {
  return { place: `${flagName(option)}:`, code, message }
}
