import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { canonicalHost } from '../../../src/rules/matching/host-name.ts'
import { canonicalMethod, matchesMethod } from '../../../src/rules/matching/http-method.ts'
import { canonicalAddress } from '../../../src/rules/matching/ip-address.ts'
import { containsNetwork, parseNetwork } from '../../../src/rules/matching/ip-network.ts'
import { canonicalPath, patternSegments } from '../../../src/rules/matching/url-path.ts'

/** Asserts that two values have the same form exactly if they are the same thing. */
async function expectOneForm(
  canonical: (text: string) => unknown,
  notations: fc.Arbitrary<Notation>,
) {
  await fc.assert(
    fc.property(notations, notations, (left, right) => {
      expect(canonical(left.text) === canonical(right.text)).toBe(left.thing === right.thing)
    }),
    { numRuns: 500 },
  )
}

interface Notation {
  readonly thing: string
  readonly text: string
}

function notationsOf(
  things: fc.Arbitrary<string>,
  ways: readonly ((thing: string) => string)[],
): fc.Arbitrary<Notation> {
  return fc
    .tuple(things, fc.constantFrom(...ways))
    .map(([thing, write]) => ({ thing, text: write(thing) }))
}

describe('an address', () => {
  const groups = (address: string) => {
    return address.split(':').map((group) => group.padStart(4, '0').toUpperCase())
  }

  it('has one form in all notations', async () => {
    const v4 = notationsOf(fc.constantFrom('203.0.113.7', '203.0.113.70', '10.0.0.1'), [
      (ip) => ip,
      (ip) => ` ${ip} `,
      (ip) => `"${ip}"`,
      (ip) => `${ip}:51234`,
      (ip) => `"${ip}:_hidden"`,
      (ip) => `::ffff:${ip}`,
      (ip) => `[::FFFF:${ip}]:443`,
      (ip) => `::ffff:${ip}:443`,
      (ip) => `${ip}/32`,
      (ip) => `/${ip}:80`,
      (ip) => `localhost/${ip}:80`,
      (ip) => `ipv4:${ip}:80`,
    ])
    const complete = ['2001:db8:1:2:3:4:5:6', '2001:db8:1:2:3:4:5:60', '1:2:3:4:5:6:7:8']
    const v6 = notationsOf(fc.constantFrom(...complete), [
      (ip) => ip,
      (ip) => groups(ip).join(':'),
      (ip) => `[${ip}]`,
      (ip) => `"[${ip}]:443"`,
      (ip) => `${ip}:443`,
      (ip) => `${ip}/128`,
      (ip) => `ipv6:%5B${ip}%5D:443`,
    ])
    await expectOneForm(canonicalAddress, fc.oneof(v4, v6))
  })

  it.each([
    ['2001:DB8:0:0:0:0:0:1', '2001:db8::1'],
    ['[2001:db8::1]:443', '2001:db8::1'],
    // A port would be ambiguous here.
    ['2001:db8::1:443', '2001:db8::1:443'],
    ['[fe80::1%25eth0]:443', 'fe80::1%eth0'],
    ['fe80::1%eth0', 'fe80::1%eth0'],
    ['FE80::1%eth0.100', 'fe80::1%eth0.100'],
    ['::1%..', '::1%..'],
  ])('%s is %s', (text, address) => {
    expect(canonicalAddress(text)).toBe(address)
  })

  it.each([
    '',
    'unknown',
    '_hidden',
    '-',
    'localhost',
    '1.2.3',
    '1',
    '010.0.0.1',
    '1.2.3.4.5',
    '[]:80',
    '[1.2.3.4',
    '10.0.0.0/8',
    '1.2.3.4, 5.6.7.8',
    '2001:db8::/32',
    ':80',
    `${' '.repeat(300)}1.2.3.4`,
  ])('is not %j', (text) => {
    expect(canonicalAddress(text)).toBeUndefined()
  })
})

describe('a network', () => {
  it.each([
    ['172.16.0.0/12', '172.31.255.255', '172.32.0.0'],
    ['172.16.5.5/12', '172.16.0.0', '172.15.0.0'],
    ['172.16.0.0/255.240.0.0', '172.16.0.1', '172.32.0.1'],
    ['::ffff:10.0.0.0/104', '10.255.0.0', '11.0.0.0'],
    ['10.0.0.1', '::ffff:10.0.0.1', '10.0.0.2'],
    ['2001:db8::/32', '2001:db8:1::/48', '2001::/16'],
    ['0.0.0.0/0', '1.2.3.4', '::1'],
  ])('%s contains %s, but not %s', (network, inside, outside) => {
    const [outer, inner, other] = [network, inside, outside].map(parseNetwork)
    if (!outer || !inner || !other) throw new Error('not a network')
    expect(containsNetwork(outer, inner)).toBe(true)
    expect(containsNetwork(outer, other)).toBe(false)
  })

  it.each([
    '10.0.0.0/33',
    '10.0.0.0/',
    '10.0.0.0/-1',
    '10/8',
    'a',
    '1.2.3.4/255.0.255.0',
    '::/129',
  ])('is not %j', (text) => {
    expect(parseNetwork(text)).toBeUndefined()
  })
})

describe('a host', () => {
  it('has one form in all notations', async () => {
    const hosts = ['shop.example', 'münchen.example', 'shop.example.com', '*.example', '10.0.0.1']
    const notations = notationsOf(fc.constantFrom(...hosts), [
      (host) => host,
      (host) => host.toUpperCase(),
      (host) => `${host}:8080`,
      (host) => `${host}.`,
      (host) => `${host}.:443`,
      (host) => `https://${host}`,
      (host) => `https://${host}:443/`,
      (host) => `${host}/`,
      (host) => host.normalize('NFD'),
      (host) => host.replace('münchen', 'xn--mnchen-3ya'),
    ])
    await expectOneForm(canonicalHost, notations)
  })

  it.each([
    ['[2001:DB8::1]:443', '[2001:db8::1]'],
    ['2001:db8:0::1', '[2001:db8::1]'],
    ['localhost:*', 'localhost'],
    ['', ''],
    ['_dmarc.Example', '_dmarc.example'],
  ])('%s is %s', (text, host) => {
    expect(canonicalHost(text)).toBe(host)
  })
})

/** The bytes of a path in hexadecimal digits. */
function bytesOf(path: string): string {
  const encoded = path.replaceAll(/%(?![\dA-F]{2})/g, '%25').replaceAll('é', '%C3%A9')
  return encoded.replaceAll(/[^%]|%../g, (one) => {
    return one.length === 1 ? Buffer.from(one).toString('hex') : one.slice(1).toLowerCase()
  })
}

describe('a path', () => {
  it('has one form in all notations', async () => {
    const paths = [
      '/login',
      '/login/',
      '/LOGIN',
      '/Übersicht/a b',
      '/a/b',
      '/',
      '/100%',
      "/a'[1]|(2)",
    ]
    const encodeAll = (path: string) => {
      const bytes = [...Buffer.from(path)].map((byte) => `%${byte.toString(16).padStart(2, '0')}`)
      return bytes.join('').replaceAll('%2f', '/')
    }
    const notations = notationsOf(fc.constantFrom(...paths), [
      (path) => path,
      (path) => encodeURI(path),
      encodeAll,
      (path) => `/${path}`,
      (path) => `/.${path}`,
      (path) => `/x/..${path}`,
      (path) => `${path}?a=1`,
      (path) => `${path}#top`,
      (path) => `https://shop.example${path}`,
    ])
    await expectOneForm(canonicalPath, notations)
  })

  it('keeps the text that browsers send', () => {
    for (const path of [
      '/',
      '/%C3%9Cbersicht',
      '/a%20b',
      '/a%2Fb',
      '/caf%E9',
      '/v1/a.b;c=1/~x',
      '/a%5Cb',
    ]) {
      expect(canonicalPath(path)).toBe(path)
    }
  })

  it('differs if its bytes differ', async () => {
    const text = fc.array(
      fc.constantFrom(
        '%E9',
        '%C3%A9',
        'é',
        '%25',
        '%',
        'E9',
        '%2F',
        'a',
        '%25E9',
        '%C3',
        '%A9',
        '%F0%9F',
      ),
      { minLength: 1, maxLength: 4 },
    )
    await fc.assert(
      fc.property(text, text, (left, right) => {
        const [one, other] = [left, right].map((parts) => `/${parts.join('')}`)
        expect(canonicalPath(one ?? '') === canonicalPath(other ?? '')).toBe(
          bytesOf(one ?? '') === bytesOf(other ?? ''),
        )
      }),
      { numRuns: 500 },
    )
  })

  it('is written in the same ways in patterns', () => {
    const segments = ['', 'Übersicht', '**']
    for (const pattern of ['/Übersicht/**', '/%C3%9Cbersicht/**', '//Übersicht/./**']) {
      expect(patternSegments(pattern)).toEqual(segments)
    }
    expect(patternSegments('**/login')).toEqual(['**', 'login'])
  })
})

describe('a method', () => {
  it.each([
    [['GET'], 'HEAD', true],
    [['GET'], 'get', true],
    [['HEAD'], 'GET', false],
    [['POST', 'PUT'], 'PUT', true],
    [['POST'], 'HEAD', false],
    [['ANY'], 'PURGE', true],
  ])('of a rule for %s matches %s: %s', (methods, method, isMatch) => {
    expect(matchesMethod(methods, method)).toBe(isMatch)
  })

  it('has one form in all notations', async () => {
    const ways = [(name: string) => name, (name: string) => name.toLowerCase()]
    await expectOneForm(canonicalMethod, notationsOf(fc.constantFrom('GET', 'HEAD', 'POST'), ways))
  })
})
