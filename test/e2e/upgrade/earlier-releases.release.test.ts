import { describe, expect, test } from 'vitest'
import { clusterOf } from '../../support/processes/real-cluster.ts'
import { endNode, type RealNode, within } from '../../support/processes/real-node.ts'
import { emptyCluster } from '../../support/processes/test-clusters.ts'
import { continueWithDataOf } from './data-directory.ts'
import { DEADLINE_MS } from './mixed-cluster.ts'
import {
  PREVIOUS_RELEASE,
  RELEASES,
  type Release,
  releasedCommand,
  releaseMissing,
} from './released-build.ts'
import { continueWithPlansOf } from './stored-plans.ts'

test.for(RELEASES.filter((release) => release !== PREVIOUS_RELEASE))(
  'this build continues with the data of release %s',
  { timeout: 600_000 },
  continueWithDataOf,
)

test.for(RELEASES.slice(RELEASES.indexOf('0.5.0'), RELEASES.indexOf(PREVIOUS_RELEASE)))(
  'the data directory and a backup of release %s have the quota of each customer',
  { timeout: 600_000 },
  continueWithPlansOf,
)

const TOO_OLD = RELEASES[RELEASES.indexOf(PREVIOUS_RELEASE) - 1] as Release

/** Longer than a node waits for others before it becomes active. */
const OBSERVED_MS = 8_000

const hasRefused = ({ log }: RealNode) => log.some((line) => line.includes('peer_incompatible'))
const isReady = async ({ url }: RealNode) => (await fetch(`${url}/readyz`)).ok

async function expectRefused(joining: RealNode, active: RealNode): Promise<void> {
  await within(DEADLINE_MS, async () => hasRefused(joining) && hasRefused(active))
  await expect(within(OBSERVED_MS, () => isReady(joining))).rejects.toThrow('did not come true')
  expect(await isReady(active)).toBe(true)
  expect((await clusterOf(active)).members.map(({ name }) => name)).not.toContain(joining.name)
}

describe(`release ${TOO_OLD} and this build refuse each other`, { timeout: 600_000 }, () => {
  const missing = releaseMissing(TOO_OLD) ?? releaseMissing()

  test.for(['old', 'new'])('if the %s node is the first', async (first, { skip }) => {
    skip(missing !== undefined, missing)
    const programs = [releasedCommand(TOO_OLD), undefined]
    if (first === 'new') programs.reverse()
    const cluster = await emptyCluster()
    const active = await cluster.launch('n1', [], [], programs[0])
    await cluster.settled(1)
    await expectRefused(await cluster.launch('n2', active.peer, [], programs[1]), active)
  })

  test('beside a node of the previous release, until the old node has left', async ({ skip }) => {
    skip(missing !== undefined, missing)
    const cluster = await emptyCluster()
    const old = await cluster.launch('n1', [], [], releasedCommand(TOO_OLD))
    const between = await cluster.launch('n2', old.peer, [], releasedCommand())
    await cluster.settled(2)
    const joining = await cluster.launch('n3', between.peer)
    await expectRefused(joining, old)
    await endNode(old, 'SIGTERM')
    await cluster.settled(2)
  })
})
