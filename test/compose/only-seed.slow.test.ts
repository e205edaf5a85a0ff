import { join } from 'node:path'
import { expect, test } from 'vitest'
import { redialDelayMs } from '../../cluster/libp2p/discovery/redial-loop.ts'
import { freePorts } from '../chaos/free-ports.ts'
import { outputOf } from '../cli/command-output.ts'
import { nodesToClose } from '../support/in-process/nodes-to-close.ts'
import { waitedMs } from '../support/patient-clock.ts'
import { folderOfTest } from '../support/temporary-folder.ts'

const nodes = nodesToClose()
const rules = [{ name: 'demo', limits: [{ rate: '30/d' }] }]

test('a seed is not ready alone before its peers have had time to dial it again', async () => {
  const seeds = (await freePorts(1)).map((port) => `127.0.0.1:${port}`)
  const seed = await nodes.create({ rules, cluster: { listen: seeds, seeds } })
  const ready = () => expect.poll(() => seed.readiness().ready).toBe(true)
  expect(await waitedMs(ready)).toBeGreaterThan(redialDelayMs(99, 1))
})

test.for([
  ['no seeds', 'no disk', 'warn'],
  ['itself', 'no disk', 'warn'],
  ['both', 'no disk', 'pass'],
  ['no seeds', 'a disk', 'pass'],
] as const)('weir doctor on a seed that lists %s and has %s: %s', async ([list, disk, result]) => {
  const [own = '', other = ''] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`)
  const seeds = { 'no seeds': [], itself: [own], both: [own, other] }[list]
  const stored = disk === 'a disk' && { snapshotFile: join(folderOfTest().folder, 'snapshot') }
  const seed = await nodes.create({
    name: 'n1',
    rules,
    cluster: { listen: [own], seeds },
    ...stored,
  })
  const admin = await seed.listenAdmin('127.0.0.1:0')
  const doctor = async (address: string) => {
    const [, printed = ''] = await outputOf('doctor', '--json', '--admin', address)
    return printed
  }
  expect(await doctor(admin)).toContain('"check":"seeds","result":"pass"')

  const peer = await nodes.create({ name: 'n2', rules, cluster: { listen: [other], seeds: [own] } })
  for (const node of [seed, peer]) await expect.poll(() => node.status().partition.reached).toBe(2)
  await expect.poll(() => doctor(admin)).toContain(`"check":"seeds","result":"${result}"`)
  const peerAdmin = await peer.listenAdmin('127.0.0.1:0')
  const isNamed = async () => (await doctor(peerAdmin)).includes('n1: no seed')
  await expect.poll(isNamed).toBe(result === 'warn')
})
