import type { Network } from './ip-network.ts'

/** A network or address with a value. */
export interface NetworkItem<Value> {
  readonly network: Network
  /** Whether it was written without a prefix length. */
  readonly isAddress: boolean
  readonly value: Value
}

/** The items of one prefix length, by the first bits of their address. */
interface PrefixGroup<Value> {
  readonly bits: number
  readonly items: Map<bigint, Value[]>
}

/** The networks of IPv4 or of IPv6. */
interface Family<Value> {
  /** The longest prefix first. */
  readonly prefixes: PrefixGroup<Value>[]
  /** The single addresses in ascending order, with their positions in the list of all items. */
  readonly addresses: { readonly address: bigint; readonly index: number; readonly value: Value }[]
  /** The results of `addressesIn` that are long. An address is in at most one for each prefix length. */
  readonly crowded: Map<string, readonly Value[]>
}

/** The addresses in a network are kept from this number on. Fewer are found again for each check. */
const CROWDED_MIN = 16

/**
 * Finds the smallest network of an address. The search takes one look-up for each prefix length,
 * however many networks there are.
 */
export class NetworkTable<Value> {
  readonly isEmpty: boolean
  readonly #families = new Map<string, Family<Value>>()

  constructor(items: readonly NetworkItem<Value>[]) {
    this.isEmpty = items.length === 0
    for (const [index, { network, isAddress, value }] of items.entries()) {
      const kind = network.address.kind()
      const family: Family<Value> = this.#families.get(kind) ?? {
        prefixes: [],
        addresses: [],
        crowded: new Map(),
      }
      this.#families.set(kind, family)
      const address = addressNumber(network)
      if (isAddress) family.addresses.push({ address, index, value })
      const { items: group } = prefixGroup(family, network.bits)
      const prefix = prefixOf(address, network)
      const values = group.get(prefix)
      if (values === undefined) group.set(prefix, [value])
      else values.push(value)
    }
    for (const { prefixes, addresses } of this.#families.values()) {
      prefixes.sort((a, b) => b.bits - a.bits)
      addresses.sort((a, b) => (a.address < b.address ? -1 : Number(a.address > b.address)))
    }
  }

  /**
   * Returns the accepted value of the smallest network that contains `client`, of equal networks the
   * first. If `client` is a network itself, an address in it has precedence, because that is how a
   * rule counts this address.
   */
  find(client: Network, accepts: (value: Value) => boolean): Value | undefined {
    const family = this.#families.get(client.address.kind())
    if (family === undefined) return undefined
    const address = addressNumber(client)
    if (client.bits < sizeOf(client)) {
      const inside = addressesIn(family, address, client).find(accepts)
      if (inside !== undefined) return inside
    }
    for (const { bits, items } of family.prefixes) {
      if (bits > client.bits) continue
      const values = items.get(prefixOf(address, { address: client.address, bits }))
      const found = values?.find(accepts)
      if (found !== undefined) return found
    }
    return undefined
  }
}

function prefixGroup<Value>({ prefixes }: Family<Value>, bits: number): PrefixGroup<Value> {
  const known = prefixes.find((group) => group.bits === bits)
  if (known !== undefined) return known
  const group = { bits, items: new Map() }
  prefixes.push(group)
  return group
}

/** The values of the single addresses in a network, in the order of the list of all items. */
function addressesIn<Value>(
  { addresses, crowded }: Family<Value>,
  first: bigint,
  network: Network,
): readonly Value[] {
  const prefix = prefixOf(first, network)
  const name = `${prefix}/${network.bits}`
  const known = crowded.get(name)
  if (known !== undefined) return known
  let low = 0
  let high = addresses.length
  while (low < high) {
    const middle = (low + high) >> 1
    const item = addresses[middle]
    if (item !== undefined && prefixOf(item.address, network) < prefix) low = middle + 1
    else high = middle
  }
  const inside: Family<Value>['addresses'] = []
  for (let at = low; at < addresses.length; at++) {
    const item = addresses[at]
    if (item === undefined || prefixOf(item.address, network) !== prefix) break
    inside.push(item)
  }
  const values = inside.sort((a, b) => a.index - b.index).map(({ value }) => value)
  if (values.length >= CROWDED_MIN) crowded.set(name, values)
  return values
}

function sizeOf({ address }: Network): number {
  return address.kind() === 'ipv4' ? 32 : 128
}

function addressNumber({ address }: Network): bigint {
  return address.toByteArray().reduce((number, byte) => (number << 8n) | BigInt(byte), 0n)
}

function prefixOf(address: bigint, network: Network): bigint {
  return address >> BigInt(sizeOf(network) - network.bits)
}
