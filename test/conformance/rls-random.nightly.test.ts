import { expect, test } from 'vitest'
import { envoyRateLimit } from '../../bench/peers/gateway/rate-limit-services.ts'
import { type Random, seededRandom } from '../../cluster/random.ts'
import type { DescriptorShape } from '../../src/rules/envoy/config-schema.ts'
import { EnvoyRateLimit } from '../support/envoy/envoy-ratelimit.ts'
import { PROPERTY_SEED } from '../support/property-runs.ts'
import { RlsWorld } from './rls-world.ts'

// Weir must answer random calls for random configurations like envoyproxy/ratelimit. Each
// descriptor has one hit, because Weir does not count refused hits. The version that Go installs has
// no `*` inside values, and never refuses because of quotas, so there are none here.

const KEYS = ['user', 'path', 'plan', 'u*']
const VALUES = ['', 'a', 'ab', 'b', 'a*', 'ab*', '*']
const ASKED = ['a', 'ab', 'abc', 'b', 'c', '']
const UNITS = ['day', 'week', 'month', 'year']
const NAMES = ['n1', 'n2', 'n3']
/** The second number is so large that one rule counts several sequences of keys. */
const DOMAINS = [5, 40]
const CALLS = 60

type Entry = readonly [key: string, value: string]

function pick<T>(random: Random, list: readonly T[]): T {
  return list[random.nextInt(list.length)] as T
}

function randomDescriptors(random: Random, levels: number): DescriptorShape[] {
  const isTrue = (oneIn: number) => random.nextInt(oneIn) === 0
  const descriptors = new Map<string, DescriptorShape>()
  for (let count = random.nextInt(5) + 1; count > 0; count--) {
    const key = pick(random, KEYS)
    const value = key.endsWith('*') ? '' : pick(random, VALUES)
    const name = pick(random, NAMES)
    const others = NAMES.filter((other) => other !== name)
    const limit = { unit: pick(random, UNITS), requests_per_unit: random.nextInt(6) }
    descriptors.set(`${key}=${value}`, {
      key,
      ...(value !== '' && { value }),
      ...(!isTrue(4) && {
        rate_limit: {
          ...(isTrue(8) ? { unlimited: true } : limit),
          ...(isTrue(3) && { name }),
          ...(isTrue(5) && { replaces: [{ name: pick(random, others) }] }),
        },
      }),
      ...(value.endsWith('*') && isTrue(3) && { share_threshold: true }),
      ...(isTrue(7) && { shadow_mode: true }),
      ...(levels > 1 && isTrue(2) && { descriptors: randomDescriptors(random, levels - 1) }),
    })
  }
  return [...descriptors.values()]
}

/** The entries of a descriptor that often has a limit. */
function randomEntries(random: Random, descriptors: readonly DescriptorShape[]): Entry[] {
  const { key, value = '', descriptors: inner = [] } = pick(random, descriptors)
  const isListed = value !== '' && random.nextInt(3) > 0
  const asked = isListed ? value.replace('*', pick(random, ['', 'z'])) : pick(random, ASKED)
  const entry: Entry = [key.replace('*', 'x'), asked]
  const isLast = inner.length === 0 || random.nextInt(3) === 0
  return isLast ? [entry] : [entry, ...randomEntries(random, inner)]
}

/** Removes the time until the reset, because the clock of `RlsWorld` stands still. */
function withoutTimes(answer: object): object {
  return JSON.parse(
    JSON.stringify(answer, (name, value) => (name === 'reset_s' ? undefined : value)),
  )
}

interface TheirStatus {
  readonly code: string
  readonly currentLimit?: { name?: string; requestsPerUnit?: number; unit: string }
  readonly limitRemaining?: number
}

function toRecorded({ overallCode, statuses }: Record<string, unknown>): object {
  return {
    code: overallCode,
    statuses: (statuses as TheirStatus[]).map(({ code, currentLimit, limitRemaining = 0 }) => {
      const { name, requestsPerUnit = 0, unit } = currentLimit ?? {}
      const limit = { ...(name && { name }), requests_per_unit: requestsPerUnit, unit }
      return { code, ...(currentLimit && { limit }), remaining: limitRemaining }
    }),
  }
}

const found = envoyRateLimit.find()

test.skipIf(found !== true).each(DOMAINS)('answers calls for %i domains alike', async (count) => {
  const random = seededRandom(PROPERTY_SEED)
  const domains = Array.from({ length: count }, (_, index) => {
    return { domain: `d${index}`, descriptors: randomDescriptors(random, 3) }
  })
  const config = Object.fromEntries(
    domains.map((file) => [`${file.domain}.yaml`, JSON.stringify(file)]),
  )
  const settings = { STOP_CACHE_KEY_INCREMENT_WHEN_OVERLIMIT: 'false' }
  const original = new EnvoyRateLimit()
  const world = await RlsWorld.of({ config }, { configs: {} }, settings)
  try {
    await original.start(config, settings)
    for (const file of domains) {
      for (let call = 0; call < CALLS; call++) {
        const descriptors = Array.from({ length: random.nextInt(3) + 1 }, () => ({
          entries: randomEntries(random, file.descriptors),
        }))
        const theirs = await original.client.call({
          domain: file.domain,
          descriptors: descriptors.map(({ entries }) => ({
            entries: entries.map(([key, value]) => ({ key, value })),
          })),
        })
        const own = await world.ask({ domain: file.domain, descriptors })
        const place = JSON.stringify({ call, descriptors, file })
        expect(withoutTimes(own), place).toEqual(toRecorded(theirs))
      }
    }
  } finally {
    world.close()
    await original.close()
  }
})
