import { describe, expect, test } from 'vitest'
import { DisklessCluster, type DisklessNode } from '../../support/backups/diskless-cluster.ts'

const RULES = { version: 1, rules: [{ name: 'plan', limits: [{ rate: '100/month' }] }] }
const KEYS = Array.from({ length: 20 }, (_, index) => `customer ${index}`)

async function usedCluster(size: number) {
  const cluster = await DisklessCluster.start(size, { rules: RULES })
  const use = () => cluster.use(KEYS, 1, { rule: 'plan' })
  await use()
  const { first } = cluster
  return {
    cluster,
    use,
    leave: () => first.driver.leave(),
    /** For the first node, it is the same: its links close, and each connection is refused. */
    endProxy: () => cluster.kill(...cluster.nodes.slice(1)),
    /** Whether the node logs `hand_over_incomplete`. */
    warns: async ({ driver } = first) => !(await cluster.until(driver.waitForHandOver())),
  }
}

describe.each([3, 10])('one of %i nodes', (size) => {
  test.each([0, 12_000])('warns if its proxy has ended %i ms before it leaves', async (ms) => {
    const { cluster, leave, endProxy, warns } = await usedCluster(size)
    endProxy()
    await cluster.pause(ms)
    leave()
    expect(await warns()).toBe(true)
  })

  test('warns if its proxy ends before the confirmation, although another peer has left', async () => {
    const { cluster, leave, endProxy, warns } = await usedCluster(size)
    cluster.nodes[1]?.driver.leave()
    await cluster.pause(5)
    leave()
    endProxy()
    expect(await warns()).toBe(true)
  })

  test('warns of a proxy that ends after the confirmation only if it admits further checks', async () => {
    const { cluster, use, leave, endProxy, warns } = await usedCluster(size)
    leave()
    await cluster.pause(500)
    endProxy()
    expect(await warns()).toBe(false)
    await use()
    expect(await warns()).toBe(true)
  })

  test('warns if its links fall silent after the confirmation, and it admits further checks', async () => {
    const { cluster, use, leave, warns } = await usedCluster(size)
    leave()
    await cluster.pause(500)
    cluster.silent.add(cluster.first.driver.name)
    await use()
    expect(await warns()).toBe(true)
  })

  test('does not warn if a peer has just crashed, and the others confirm', async () => {
    const { cluster, leave, warns } = await usedCluster(size)
    cluster.kill(cluster.nodes[1] as DisklessNode)
    leave()
    expect(await warns()).toBe(false)
  })

  test.each(['together', 'in turn'])('does not warn if all stop %s, after a crash', async (how) => {
    const { cluster, warns } = await usedCluster(size)
    cluster.kill(cluster.nodes[1] as DisklessNode)
    await cluster.pause(3_000)
    if (how === 'together') for (const { driver } of cluster.nodes) driver.leave()
    for (const node of cluster.nodes) {
      if (how === 'in turn') node.driver.leave()
      expect(await warns(node)).toBe(false)
      cluster.kill(node)
    }
  })
})

test('a lone node does not warn', async () => {
  const { use, leave, warns } = await usedCluster(1)
  leave()
  await use()
  expect(await warns()).toBe(false)
})
