import { describe, expect, test } from 'vitest'
import { createNameResolver } from '../../../../cluster/libp2p/discovery/name-resolver.ts'
import {
  advertisedAddresses,
  isLoopback,
  normalizePeerAddress,
  parsePeerAddress,
  resolvePeerAddress,
} from '../../../../cluster/libp2p/discovery/peer-address.ts'

const PEER = '12D3KooWGrbZ7qDMqUTsyNL7cqvKBWnzKqQNZPVKqc3nk4CdDTwt'

describe('a peer address', () => {
  test.for([
    ['10.0.0.7:4001', '/ip4/10.0.0.7/tcp/4001'],
    ['[fd00::7]:4001', '/ip6/fd00::7/tcp/4001'],
    ['[10.0.0.7]:4001', '/ip4/10.0.0.7/tcp/4001'],
    ['weir-2:4001', '/dns/weir-2/tcp/4001'],
    ['weir_2.example.org.:4001', '/dns/weir_2.example.org./tcp/4001'],
    ['127.0.0.1:0', '/ip4/127.0.0.1/tcp/0'],
    ['/ip4/10.0.0.7/tcp/4001', '/ip4/10.0.0.7/tcp/4001'],
    ['/dns4/weir-2/tcp/4001', '/dns4/weir-2/tcp/4001'],
    [`/ip6/::1/tcp/4001/p2p/${PEER}`, `/ip6/::1/tcp/4001/p2p/${PEER}`],
  ] as const)('%s is parsed as %s', ([text, address]) => {
    expect(normalizePeerAddress(text)).toBe(address)
  })

  test.for([
    ['', 'it has no port'],
    ['weir-2', 'it has no port'],
    ['weir-2:', 'it has no port'],
    ['a:b:4001', 'more than one colon'],
    ['fd00::7', 'it has no port: [fd00::7]:4001'],
    ['fd00::7:4001', 'an IPv6 address needs brackets before its port: [fd00::7]:4001'],
    ['[weir-2]:4001', '"weir-2" is no IP address'],
    ['weir-2:70000', 'port 70000 is above 65535'],
    ['10.0.0.300:4001', '"10.0.0.300" is no host name'],
    [':4001', 'it has no host'],
    ['we ir:4001', '"we ir" is no host name'],
    ['/ip4/10.0.0.7', 'only TCP'],
    ['/ip4/10.0.0.7/udp/4001', 'only TCP'],
    ['/ip4/10.0.0.7/tcp/4001/ws', 'something other than /p2p/<id>'],
    [`/ip4/10.0.0.7/tcp/4001/p2p/${PEER}/p2p-circuit`, 'something other than /p2p/<id>'],
    ['/ip4/10.0.0.300/tcp/4001', 'Invalid IPv4 address'],
    ['/ip4/10.0.0.7/tcp/70000', '65535'],
    ['/ip4/10.0.0.7/tcp/4001/p2p/me', 'peer address "/ip4/10.0.0.7/tcp/4001/p2p/me": '],
    ['/unix/tmp', 'it begins with /unix'],
  ] as const)('"%s" is invalid because %s', ([text, problem]) => {
    expect(() => normalizePeerAddress(text)).toThrow(problem)
    expect(() => normalizePeerAddress(text)).toThrow(/expected host:port \(10\.0\.0\.7:4001/)
  })

  test('is resolved to IP addresses again for each call, and keeps its port', async () => {
    const { found: resolved } = await resolvePeerAddress(
      parsePeerAddress('/dns4/localhost/tcp/4001'),
      createNameResolver(undefined),
    )
    expect(resolved).toContain('/ip4/127.0.0.1/tcp/4001')
    const ip = parsePeerAddress(`/ip4/10.0.0.7/tcp/1/p2p/${PEER}`)
    expect((await resolvePeerAddress(ip, createNameResolver(undefined))).found).toEqual([
      '/ip4/10.0.0.7/tcp/1',
    ])
  })

  test('on loopback is announced only if there is no other', () => {
    const loopback = parsePeerAddress('127.0.0.1:4001')
    const lan = parsePeerAddress('10.0.0.7:4001')
    expect(['127.0.0.1:1', '[::1]:1', 'localhost:1'].map(parsePeerAddress).every(isLoopback)).toBe(
      true,
    )
    expect(normalizePeerAddress('LOCALHOST.:1')).toBe('/dns/localhost/tcp/1')
    expect(advertisedAddresses([loopback, lan])).toEqual([lan])
    expect(advertisedAddresses([loopback])).toEqual([loopback])
  })
})
