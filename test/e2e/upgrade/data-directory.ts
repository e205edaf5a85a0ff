import { expect, type TestContext } from 'vitest'
import { changeLimit, limitsOf } from '../../support/limits/limit-changes.ts'
import { checkAt } from '../../support/processes/node-requests.ts'
import { clusterOf } from '../../support/processes/real-cluster.ts'
import { endNode, type RealNode } from '../../support/processes/real-node.ts'
import { emptyCluster } from '../../support/processes/test-clusters.ts'
import {
  PREVIOUS_RELEASE,
  type Release,
  releasedCommand,
  releaseMissing,
} from './released-build.ts'

const RULES = `version: 1
rules:
  - { name: bucket, limits: [{ rate: 10/d }] }
  - { name: window, limits: [{ rate: 10/d, algorithm: sliding-window }] }
  - { name: slow, limits: [{ rate: 60/m }] }
overrides:
  - { rule: window, key: vip, limits: [{ rate: 20/d, algorithm: sliding-window }] }
`

/** Rules and keys, with what is left after each has used 4 tokens. */
const LEFT = [
  ['bucket', 'a', 6],
  ['window', 'a', 6],
  ['window', 'vip', 16],
] as const

/** Returns what is left of each key. */
function take(node: RealNode, cost: number): Promise<readonly number[]> {
  return Promise.all(
    LEFT.map(async ([rule, key]) => (await checkAt(node, { rule, key, cost })).remaining),
  )
}

/** A single node of the release is stopped, and this build continues with its data directory. */
export async function continueWithDataOf(release: Release, { skip }: TestContext): Promise<void> {
  const missing = releaseMissing(release)
  skip(missing !== undefined, missing)
  const cluster = await emptyCluster(RULES)
  const launch = (program?: string) => cluster.launch('n1', [], cluster.dataFlags('n1'), program)
  const left = LEFT.map(([, , remaining]) => remaining)
  // Release 0.1.0 has no limits at run time.
  const limit = release === '0.1.0' ? 60 : 500

  const old = await launch(releasedCommand(release))
  expect(await take(old, 4)).toEqual(left)
  const { id } = await clusterOf(old)
  const change = { rule: 'slow', key: 'acme', limits: [{ rate: '500/m' }] }
  if (limit === 500) await changeLimit(old, 'POST', '', change)
  expect(await endNode(old, 'SIGTERM')).toBe(0)

  // The last one is a rollback.
  const programs = release === PREVIOUS_RELEASE ? [undefined, releasedCommand()] : [undefined]
  for (const program of programs) {
    const next = await launch(program)
    expect(await take(next, 0)).toEqual(left)
    expect(await limitsOf([next], 'acme')).toEqual([limit])
    expect(await clusterOf(next)).toMatchObject({ id })
    expect(await endNode(next, 'SIGTERM')).toBe(0)
  }
}
