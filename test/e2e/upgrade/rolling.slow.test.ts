import { expect, onTestFinished, test } from 'vitest'
import { checkAt } from '../../support/processes/node-requests.ts'
import { inspectionOf } from '../../support/processes/real-cluster.ts'
import { type RealNode, within } from '../../support/processes/real-node.ts'
import { complaintsOf, DEADLINE_MS, MixedCluster } from './mixed-cluster.ts'
import { releaseMissing } from './released-build.ts'

// No token returns during this test, so its speed does not matter. `npm run upgrade` replaces nodes
// under load, and measures what they admit. The nodes of `features.slow.test.ts` have data directories.

const LIMIT = 4
const RULES = `version: 1
rules:
  - { name: bucket, limits: [{ rate: ${LIMIT}/d }] }
  - { name: window, limits: [{ rate: ${LIMIT}/d, algorithm: fixed-window, opens: first-hit }] }
  - { name: override, limits: [{ rate: 1000000/d }] }
  - { name: fleet, limits: [{ rate: ${LIMIT}/d }], on_partition: fair }
overrides:
  - { rule: override, key: "*", limits: [{ rate: ${LIMIT}/d }] }
`
/** New keys of each rule, for each mixture of releases. */
const KEYS = 3

interface Key {
  readonly rule: string
  readonly key: string
}

function keysOf(prefix: string): Key[] {
  return ['bucket', 'window', 'override', 'fleet'].flatMap((rule) => {
    return Array.from({ length: KEYS }, (_, at) => ({ rule, key: `${prefix}-${at}` }))
  })
}

/** A node that decides for a late owner may admit more, and says so in its answer. */
async function useUp(nodes: readonly RealNode[], key: Key): Promise<void> {
  const owners = await Promise.all(nodes.map((node) => inspectionOf(node, key.rule, key.key)))
  expect(new Set(owners.map(({ owners: [first] }) => first)).size).toBe(1)
  let admitted = 0
  await within(DEADLINE_MS, async () => {
    const answers = await Promise.all(nodes.map((node) => checkAt(node, key)))
    admitted += answers.filter((one) => one.allowed && one.consistency === 'exact').length
    return answers.every((one) => !one.allowed && one.consistency === 'exact')
  })
  expect(admitted).toBeLessThanOrEqual(LIMIT)
}

/** These checks take nothing, so counts that were lost stay lost however often they are repeated. */
async function expectUsedUp(nodes: readonly RealNode[], keys: readonly Key[]): Promise<void> {
  const withTokens = async () => {
    const found: string[] = []
    for (const key of keys) {
      const answers = await Promise.all(nodes.map((node) => checkAt(node, { ...key, cost: 0 })))
      if (answers.some(({ remaining }) => remaining > 0)) found.push(`${key.rule} ${key.key}`)
    }
    return found
  }
  await expect.poll(withTokens, { timeout: DEADLINE_MS }).toEqual([])
}

test('what was used stays used in an upgrade and a rollback, without data directories', async ({
  skip,
}) => {
  const missing = releaseMissing()
  skip(missing !== undefined, missing)
  const flagsOf = (name: string) => (name === 'n1' ? ['--capacity', '2'] : [])
  const cluster = await MixedCluster.start(['old', 'old', 'old'], RULES, false, 0, flagsOf)
  onTestFinished(() => cluster.end())
  const used: Key[] = []
  const useAndCheck = async (prefix: string) => {
    await cluster.agreeOnRing()
    const nodes = cluster.running.map(({ node }) => node)
    const keys = keysOf(prefix)
    for (const key of keys) await useUp(nodes, key)
    used.push(...keys)
    await expectUsedUp(nodes, used)
  }
  await useAndCheck('first')
  for (const version of ['new', 'old'] as const) {
    for (const name of cluster.names) {
      await cluster.replace(name, version)
      await useAndCheck(`${name}-${version}`)
    }
  }
  expect(complaintsOf(cluster.lives.map(({ node }) => node))).toEqual([])
}, 600_000)
