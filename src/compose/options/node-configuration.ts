import { isRemoteSeed, parseSeedAddress } from '../../../cluster/libp2p/discovery/seed-address.ts'
import type { RulesSource } from '../../control/reload/rules-reloader.ts'
import type { DataListener } from '../../protocols/server/auth/listener-access.ts'
import { type OptionName, PEER_PORT, type ServerOptions } from './option-table.ts'

/** The valid options of one node, from `weir serve` or `createNode`. */
export interface NodeConfiguration
  extends Omit<ServerOptions, 'rules' | 'admin' | 'peerListen' | 'workers'> {
  readonly rules: RulesSource | null
  readonly admin: string | null
  /** Empty for a single node without a cluster. */
  readonly peerListen: readonly string[]
}

/** How messages speak of options: as flags, or as the properties of a program. */
export interface OptionWording {
  name(option: OptionName): string
  /** An instruction, such as `pass --data-dir none`. */
  set(option: OptionName, value: string | true): string
}

export function configurationOfServer(options: ServerOptions): NodeConfiguration {
  return { ...options, peerListen: options.peerListen === null ? [] : [options.peerListen] }
}

/**
 * Where a node with seeds on other machines listens by default. Those have the same options, so they look for it at
 * the port of their seed. Undefined if all seeds are on this machine.
 */
export function peerListenForSeeds(seeds: readonly string[]): string | undefined {
  const remote = seeds.map(parseSeedAddress).find(isRemoteSeed)
  return remote && `:${remote.type === 'address' ? remote.address.port : PEER_PORT}`
}

/** The addresses for clients, with their options. Workers share them. */
export function clientAddresses({
  listen,
  rls,
  rlsHttp,
  redis,
}: Pick<ServerOptions, DataListener>): { option: DataListener; address: string }[] {
  const single = [
    ['rlsHttp', rlsHttp],
    ['rls', rls],
    ['redis', redis],
  ] as const
  return [
    ...listen.map((address) => ({ option: 'listen', address }) as const),
    ...single.flatMap(([option, address]) => (address === null ? [] : { option, address })),
  ]
}
