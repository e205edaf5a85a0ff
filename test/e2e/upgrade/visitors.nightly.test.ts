import { expect, onTestFinished, test } from 'vitest'
import { outputOf } from '../../cli/command-output.ts'
import { checkAt } from '../../support/processes/node-requests.ts'
import { complaintsOf, MixedCluster, type Version } from './mixed-cluster.ts'
import { releaseMissing } from './released-build.ts'

// The previous release counts each IPv6 address, and each spelling of a path, under a key of its own.

const QUOTA = 60
const limits = `limits: [{ rate: ${QUOTA}/month }]`
const RULES = `version: 1
rules:
  - { name: by-address, match: { host: address }, key: '{ip}', ${limits} }
  - { name: by-path, match: { host: path }, key: '{method}:{path}', ${limits} }
  - { name: by-header, match: { host: header }, key: '{header.x-real-ip}', ${limits} }
  - { name: fallback, match: { host: fallback }, key: '{header.x-key}', on_missing_key: '{ip}', ${limits} }
  - { name: named, ${limits} }
`
const CHECKS = [
  { descriptors: {}, host: 'address', ip: '2001:db8::8' },
  { descriptors: {}, host: 'address', ip: '192.0.2.3' },
  { descriptors: {}, host: 'path', method: 'GET', path: '/Reports/' },
  { descriptors: {}, host: 'header', headers: { 'x-real-ip': '::ffff:192.0.2.3' } },
  { descriptors: {}, host: 'fallback', ip: '2001:db8::8' },
  { rule: 'named', key: '2001:DB8::8' },
]
const everywhere = (count: number) => CHECKS.map(() => count)

async function start(versions: readonly Version[], keepsData: boolean) {
  const cluster = await MixedCluster.start(versions, RULES, keepsData, 0)
  onTestFinished(() => cluster.end())
  const ask = (check: object, turn = 0) => {
    const { doors } = cluster
    return checkAt({ url: doors[turn % doors.length] as string }, check)
  }
  return {
    cluster,
    ask,
    /** Sends each check so many times, to one node after the other. Returns how often each is admitted. */
    admit: (times: number) =>
      Promise.all(
        CHECKS.map(async (check) => {
          let admitted = 0
          for (let turn = 0; turn < times; turn++)
            admitted += Number((await ask(check, turn)).allowed)
          return admitted
        }),
      ),
    async limits(...words: string[]) {
      const admin = cluster.running[0]?.node.admin as string
      const output = await outputOf('limits', ...words, '--rule', 'by-address', '--admin', admin)
      expect(output[0], output.join('\n')).toBe('ok')
    },
  }
}

test('a rolling upgrade and its rollback give no quota twice', async ({ skip }) => {
  const missing = releaseMissing()
  skip(missing !== undefined, missing)
  const { cluster, admit, ask } = await start(['old', 'old', 'old'], false)
  let used = 0
  const useSome = async () => {
    await cluster.agreeOnRing()
    expect(await admit(6)).toEqual(everywhere(6))
    used += 6
    for (const turn of [0, 1, 2]) {
      const states = await Promise.all(CHECKS.map((check) => ask({ ...check, cost: 0 }, turn)))
      expect(states.map(({ remaining }) => remaining)).toEqual(everywhere(QUOTA - used))
    }
  }
  await useSome()
  for (const version of ['new', 'old'] as const) {
    for (const name of cluster.names) {
      await cluster.replace(name, version)
      await useSome()
    }
  }
  await cluster.replace('n2', 'new')
  await cluster.agreeOnRing()
  expect(await admit(QUOTA)).toEqual(everywhere(QUOTA - used))
  expect(complaintsOf(cluster.lives.map(({ node }) => node))).toEqual([])
}, 900_000)

test('a data directory keeps quotas and blocks, in both directions', async ({ skip }) => {
  const missing = releaseMissing()
  skip(missing !== undefined, missing)
  const { cluster, admit, ask, limits } = await start(['old'], true)
  const reasonOf = async (ip: string) =>
    (await ask({ descriptors: {}, host: 'address', ip })).reason
  expect(await admit(25)).toEqual(everywhere(25))
  await limits('block', '--key', '2001:db8:1::8')

  await cluster.replace('n1', 'new')
  expect(await admit(25)).toEqual(everywhere(25))
  expect(await reasonOf('2001:db8:1::9')).toBe('blocked')
  await limits('rm', '--key', '2001:db8:1::8')
  await limits('block', '--key', '2001:db8:2::8')

  await cluster.replace('n1', 'old')
  expect(await admit(25)).toEqual(everywhere(QUOTA - 50))
  expect(await reasonOf('2001:db8:1::8')).toBe('under_limit')
  expect(await reasonOf('2001:db8:2::8')).toBe('blocked')

  await cluster.replace('n1', 'new')
  expect(await admit(25)).toEqual(everywhere(0))
  expect(complaintsOf(cluster.lives.map(({ node }) => node))).toEqual([])
}, 900_000)
