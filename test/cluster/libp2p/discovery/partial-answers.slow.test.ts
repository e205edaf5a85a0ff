import { afterEach, beforeEach, expect, test } from 'vitest'
import { parsePeerAddress } from '../../../../cluster/libp2p/discovery/peer-address.ts'
import { SEED_ADDRESSES_MAX } from '../../../../cluster/libp2p/resource-limits.ts'
import { Libp2pTransports, until } from '../../../support/network/libp2p-transports.ts'
import { NameServer } from '../../../support/network/name-server.ts'
import { Recorder } from '../../../support/network/transport-recorder.ts'

// A member that a listing lacks may be taken for dead. So only a complete answer is a listing.

const SERVICE = '_weir._tcp.weir.test'
const transports = new Libp2pTransports()
let names: NameServer

beforeEach(async () => {
  names = await NameServer.start()
})

afterEach(async () => {
  await transports.stopAll()
  await names.stop()
})

async function start(host: string) {
  const options = { nameServers: [names.address], discoveryPollMs: 20 }
  const transport = await transports.start(host, options)
  names.host(host, '127.0.0.1')
  const { port } = parsePeerAddress(transport.addresses[0] ?? '')
  return { transport, recorder: new Recorder(transport), host, port }
}

/** Look-ups follow each other, so the first of two new ones has ended when the second begins. */
async function nextLookup(): Promise<void> {
  const asked = names.asked('SRV', SERVICE)
  await until('it has looked again', () => names.asked('SRV', SERVICE) >= asked + 2)
}

test.for([
  ['A', 'b.test', 'SERVFAIL'],
  ['A', 'b.test', 'NXDOMAIN'],
  ['A', 'b.test', 'REFUSED'],
  ['A', 'b.test', 'truncation'],
  ['AAAA', 'b.test', 'SERVFAIL'],
  ['SRV', SERVICE, 'truncation'],
] as const)('there is no listing while %s of %s ends with %s', async ([type, name, failure]) => {
  const [a, b, seeker] = [await start('a.test'), await start('b.test'), await start('c.test')]
  const { listings } = seeker.recorder
  names.service(SERVICE, a, b)
  seeker.transport.join(`srv:${SERVICE}`)
  await until('both are listed', () => listings.at(-1)?.nodes.length === 2)

  names.fail(type, name, failure)
  await nextLookup()
  listings.length = 0
  await nextLookup()
  expect(listings).toEqual([])

  names.service(SERVICE, a)
  names.recover()
  await until('a complete answer lacks b', () => listings.at(-1)?.nodes.length === 1)
})

test('a partial answer leads to the nodes that it has, and may hide others', async () => {
  const [a, seeker] = [await start('a.test'), await start('c.test')]
  names.service(SERVICE, a, { host: 'unknown.test', port: a.port })
  seeker.transport.join(`srv:${SERVICE}`)
  await until('a is found', () => seeker.recorder.isLinked(a.transport.self))
  await nextLookup()
  expect(seeker.transport.countUnreachedSeeds?.(() => true)).toBe(1)
})

test.for(['addresses', 'hosts'])('more %s than a node reads are no listing', async (kind) => {
  const [a, seeker] = [await start('a.test'), await start('c.test')]
  const tooMany = <Item>(item: Item) => Array.from({ length: SEED_ADDRESSES_MAX + 1 }, () => item)
  names.service(SERVICE, ...(kind === 'hosts' ? tooMany(a) : [a]))
  if (kind === 'addresses') names.host(a.host, ...tooMany('127.0.0.1'))
  seeker.transport.join(`srv:${SERVICE}`)
  await until('a is found', () => seeker.recorder.isLinked(a.transport.self))
  await nextLookup()
  expect(seeker.recorder.listings).toEqual([])
})
