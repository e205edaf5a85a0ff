import { FaultProxy } from './fault-proxy.ts'
import { freePorts } from './free-ports.ts'
import { missingNetworkTools, NetworkLinks } from './network-links.ts'

/**
 * Where nodes run, which determines the possible network faults. `loopback`: none. `proxied`: what
 * a proxy in front of each node can do. `cables`: each node has a network namespace, whose cable
 * can be pulled.
 */
export type EnvironmentName = 'loopback' | 'proxied' | 'cables'

/** Addresses of one node. They stay the same when it restarts, so that other nodes find it. */
export interface NodeSetup {
  /** Its data listener: `http://host:port` or `unix:/path`. */
  readonly door: string
  /** Flags that say where to listen. */
  readonly flags: readonly string[]
  /** Its address for peers. */
  readonly seed: string
  /** The command that runs its command. */
  readonly under: readonly string[]
}

export interface Environment {
  readonly setups: ReadonlyMap<string, NodeSetup>
  readonly proxy?: FaultProxy
  readonly cables?: NetworkLinks
  /** Removes proxies and namespaces. */
  clear(): void
}

/** Why this machine cannot provide the environment; undefined if it can. */
export function environmentMissing(environment: EnvironmentName): string | undefined {
  if (environment === 'cables') return missingNetworkTools()
  if (environment === 'proxied' && process.platform !== 'linux')
    return 'needs Linux: /proc shows which node has dialled a proxy'
  return undefined
}

export async function prepareEnvironment(
  environment: EnvironmentName,
  names: readonly string[],
  folder: string,
  pidOf: (name: string) => number | undefined,
): Promise<Environment> {
  switch (environment) {
    case 'loopback':
      return {
        setups: loopbackSetups(names, await freePorts(3 * names.length)),
        clear: () => undefined,
      }
    case 'proxied':
      return proxiedEnvironment(names, pidOf)
    case 'cables':
      return cabledEnvironment(names, folder)
    default:
      return environment satisfies never
  }
}

/** Takes three of the ports for each node. */
function loopbackSetups(names: readonly string[], ports: number[]): Map<string, NodeSetup> {
  return new Map(names.map((name) => [name, loopbackSetup(ports)]))
}

/** Takes three of the ports. */
function loopbackSetup(ports: number[]): NodeSetup {
  const address = () => `127.0.0.1:${ports.shift()}`
  const [listen, admin, seed] = [address(), address(), address()]
  const flags = ['--listen', listen, '--admin', admin, '--peer-listen', seed]
  return { door: `http://${listen}`, flags, seed, under: [] }
}

async function proxiedEnvironment(
  names: readonly string[],
  pidOf: (name: string) => number | undefined,
): Promise<Environment> {
  const fronts = await freePorts(4 * names.length)
  const behind = loopbackSetups(names, fronts)
  const places = new Map(
    [...behind].map(([name, { seed }], at) => {
      return [name, { front: fronts[at] as number, behind: Number(seed.split(':')[1]) }]
    }),
  )
  const proxy = new FaultProxy(places, pidOf)
  await Promise.all(names.map((name) => proxy.open(name)))
  const setups = [...behind].map(([name, setup]): [string, NodeSetup] => {
    const seed = `127.0.0.1:${places.get(name)?.front}`
    return [name, { ...setup, seed, flags: [...setup.flags, '--advertise', seed] }]
  })
  return { setups: new Map(setups), proxy, clear: () => proxy.end() }
}

function cabledEnvironment(names: readonly string[], folder: string): Environment {
  const cables = new NetworkLinks(names)
  const setups = names.map((name): [string, NodeSetup] => {
    const [door, admin] = [`unix:${folder}/${name}.sock`, `unix:${folder}/${name}-admin.sock`]
    const seed = `${cables.addressOf(name)}:4001`
    const flags = ['--listen', door, '--admin', admin, '--peer-listen', seed]
    return [name, { door, flags, seed, under: cables.under(name) }]
  })
  return { setups: new Map(setups), cables, clear: () => cables.remove() }
}
