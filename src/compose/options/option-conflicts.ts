import {
  isLoopback,
  parsePeerListenAddress,
} from '../../../cluster/libp2p/discovery/peer-address.ts'
import type { PrintableError } from '../../base/documents/diagnostic.ts'
import { lacksCredentials } from '../../protocols/server/auth/listener-access.ts'
import { isLocalAddress, parseListenAddress } from '../../protocols/server/listen-address.ts'
import {
  clientAddresses,
  type NodeConfiguration,
  type OptionWording,
} from './node-configuration.ts'
import { type OptionName, tlsFilesOf } from './option-table.ts'

type Conflict = readonly [option: OptionName, code: PrintableError['code'], message: string]

/** Finds options that are valid alone, but not together. */
export function findConflicts(options: NodeConfiguration, words: OptionWording): PrintableError[] {
  return [accessConflicts, tlsConflicts, clusterConflicts]
    .flatMap((find) => [...find(options, words)])
    .map(([option, code, message]) => ({ place: `${words.name(option)}:`, code, message }))
}

function* clusterConflicts(
  { peerListen, secret, secretFile, seeds, limitKeys }: NodeConfiguration,
  { name, set }: OptionWording,
): Generator<Conflict> {
  const hasKey = (secret ?? secretFile) !== null
  const giveKey = `give all nodes the same text from "openssl rand -hex 32" as ${name('secret')}, or create a key with "weir keygen --out secret.key" and ${set('secretFile', 'secret.key')}`
  const exposed = peerListen.find((address) => !parsePeerListenAddress(address).every(isLoopback))
  if (exposed !== undefined && !hasKey) {
    const message = `"${exposed}" is reachable from other machines, and without a shared key anyone could join: ${giveKey}, or listen on 127.0.0.1`
    yield ['peerListen', 'secret_missing', message]
  }
  if (secret !== null && secretFile !== null) {
    const message = `${name('secretFile')} has a cluster key, too: remove one of the two options`
    yield ['secret', 'access_conflict', message]
  }
  if (limitKeys === 'hash' && (!hasKey || peerListen.length === 0)) {
    const message = `without a secret, everybody could find short keys by trying: ${giveKey}, and do not set ${name('peerListen')} none`
    yield ['limitKeys', 'secret_missing', message]
  }
  if (peerListen.length === 0 && seeds.length > 0) {
    const message = `seeds have no effect with ${name('peerListen')} none: remove one of the two options`
    yield ['seeds', 'seeds_without_peers', message]
  }
}

function* accessConflicts(
  options: NodeConfiguration,
  { name, set }: OptionWording,
): Generator<Conflict> {
  const { admin, adminTokenFile } = options
  if (admin !== null && adminTokenFile === null && !isLocalAddress(parseListenAddress(admin))) {
    const message = `other machines can reach "${admin}", and without a token anyone could read and reset keys: create a token with "openssl rand -hex 32 > admin.token" and ${set('adminTokenFile', 'admin.token')}, or listen on 127.0.0.1 or a Unix socket`
    yield ['admin', 'admin_token_missing', message]
  }
  const access = { ...options, tls: tlsFilesOf(options) }
  for (const { option, address } of clientAddresses(options)) {
    if (!lacksCredentials(option, address, access)) continue
    const message = `other machines can reach "${address}", and without a token anyone could read and refund keys: create a token with "openssl rand -hex 32 > data.token" and ${set('dataTokenFile', 'data.token')}, or listen on 127.0.0.1 or a Unix socket. If the network admits only your callers, ${set('openAccess', true)}`
    yield [option, 'data_token_missing', message]
  }
  if (options.openAccess && options.dataTokenFile !== null) {
    const message = `it admits every caller, and ${name('dataTokenFile')} only those with a token: remove one of the two options`
    yield ['openAccess', 'access_conflict', message]
  }
}

function* tlsConflicts(options: NodeConfiguration, { name }: OptionWording): Generator<Conflict> {
  for (const [cert, key] of [
    ['tlsCert', 'tlsKey'],
    ['rlsConfigCert', 'rlsConfigKey'],
  ] as const) {
    if ((options[cert] === null) === (options[key] === null)) continue
    const [given, missing] = options[key] === null ? [cert, key] : [key, cert]
    yield [given, 'tls_incomplete', `${name(missing)} is missing: set both or neither`]
  }
  for (const option of ['rlsConfigCa', 'rlsConfigCert', 'rlsConfigServerName'] as const) {
    if (options[option] === null || options.rlsConfig?.startsWith('xdss:')) continue
    const fix = `write xdss:// in ${name('rlsConfig')}`
    yield [option, 'tls_incomplete', `the connection has no TLS: ${fix}`]
  }
  if (options.tlsClientCa !== null && options.tlsCert === null && options.tlsKey === null) {
    const fix = `also set ${name('tlsCert')} and ${name('tlsKey')}`
    yield ['tlsClientCa', 'tls_incomplete', `client certificates need TLS: ${fix}`]
  }
}
