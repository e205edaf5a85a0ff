import {
  type CopiesWanted,
  REPLICATION_FACTOR_MAX,
  REPLICATION_FACTOR_MIN,
} from '../../../cluster/membership/cluster-mode.ts'
import { EVIDENCE_KINDS } from '../../../cluster/membership/evidence/evidence.ts'
import {
  ADDRESS_BYTES_MAX,
  CAPACITY_MAX,
  NODE_NAME_BYTES_MAX,
  REGION_BYTES_MAX,
  ZONE_BYTES_MAX,
} from '../../../cluster/wire/resource-limits.ts'
import type { ClusterOptions } from './cluster-options.ts'

export const KEYS_MAX = 1_000_000
/** Default size of the stored usage. */
export const USAGE_MB = 16
/** Above what the memory of one process can hold. */
export const KEYS_MAX_MAX = 16_000_000

export function assertCopies(copies: CopiesWanted = 'auto'): void {
  if (copies === 'auto' || copies === 'all') return
  if (
    Number.isInteger(copies) &&
    copies >= REPLICATION_FACTOR_MIN &&
    copies <= REPLICATION_FACTOR_MAX
  )
    return
  throw new Error(
    `copies is ${copies}: use "auto", "all" or a whole number from ${REPLICATION_FACTOR_MIN} to ${REPLICATION_FACTOR_MAX}`,
  )
}

/** A misspelt kind would leave its evidence on. */
export function assertIgnoredEvidence({ ignoreEvidence: kinds = [] }: ClusterOptions): void {
  if (Array.isArray(kinds) && kinds.every((kind) => EVIDENCE_KINDS.includes(kind))) return
  throw new Error(
    `ignoreEvidence is ${JSON.stringify(kinds)}: use a list with any of ${EVIDENCE_KINDS.join(', ')}`,
  )
}

/** Peers would reject the description of this node. */
export function assertPlaceAndCapacity({ region, zone, capacity = 1 }: ClusterOptions): void {
  assertOptionalText('region', region, REGION_BYTES_MAX)
  assertOptionalText('zone', zone, ZONE_BYTES_MAX)
  if (!Number.isInteger(capacity) || capacity < 1 || capacity > CAPACITY_MAX) {
    throw new Error(`capacity is ${capacity}: use a whole number from 1 to ${CAPACITY_MAX}`)
  }
}

function assertOptionalText(option: string, value: unknown, bytesMax: number): void {
  const bytes = typeof value === 'string' ? Buffer.byteLength(value) : 0
  if (value !== undefined && (bytes < 1 || bytes > bytesMax))
    throw new Error(`${option} is ${JSON.stringify(value)}: use a text of 1 to ${bytesMax} bytes`)
}

/** Peers reject names that are too long, so this node reports the error at its start. */
export function assertNameAndKeysMax(name: string, keysMax: number): void {
  const bytes = Buffer.byteLength(name)
  if (bytes < 1 || bytes > NODE_NAME_BYTES_MAX) {
    throw new Error(`name "${name}" has ${bytes} bytes: use 1 to ${NODE_NAME_BYTES_MAX} bytes`)
  }
  if (!Number.isInteger(keysMax) || keysMax < 1 || keysMax > KEYS_MAX_MAX) {
    throw new Error(`keysMax is ${keysMax}: use a whole number from 1 to ${KEYS_MAX_MAX}`)
  }
}

export function assertAddressLength(address: string): string {
  const bytes = Buffer.byteLength(address)
  if (bytes <= ADDRESS_BYTES_MAX) return address
  throw new Error(
    `address ${address} has ${bytes} bytes, and peers accept at most ${ADDRESS_BYTES_MAX}: advertise a shorter name or an IP address`,
  )
}
