import { describe, expect, test } from 'vitest'
import { LimitEditor } from '../../src/control/managed/limit-editor.ts'
import { MemoryCluster } from '../support/in-process/memory-cluster.ts'

const WINDOW = { rate: '100/h', algorithm: 'sliding-window' } as const
const PERMITS = { algorithm: 'concurrency', count: 100, expires: '1h' } as const
const SUBJECT = { rule: 'jobs', key: 'key', descriptor: () => 'free' }
const NODES = [0, 1, 2]
const GOSSIP_MS = 1_000

type Limits = (typeof WINDOW | typeof PERMITS)[]

const OTHER_LIMITS = { version: 1, rules: [{ name: 'jobs', limits: [{ rate: '5/s' }] }] }

const FILES: Record<string, (limits: Limits) => object> = {
  'a rule': (limits) => ({ version: 1, rules: [{ name: 'jobs', limits }] }),
  'a tier': (limits) => ({
    version: 1,
    tiers: { free: { limits } },
    rules: [
      { name: 'jobs', tier: '{descriptor.plan}', tier_default: 'free', tiers_count: 'apart' },
    ],
  }),
  'an override': (limits) => ({
    ...OTHER_LIMITS,
    overrides: [{ rule: 'jobs', key: 'key', limits }],
  }),
}

/** Each step gives the file to some nodes. */
const ARRIVALS: Record<string, (cluster: MemoryCluster, file: object) => (() => Promise<void>)[]> =
  {
    'at once': (cluster, file) => [() => cluster.reload(file)],
    'node by node': (cluster, file) => NODES.map((index) => () => cluster.reload(file, [index])),
    'by a rolling restart': (cluster, file) =>
      NODES.map((index) => async () => {
        await cluster.reload(file, [])
        await cluster.roll(index, { keepsDisk: false })
      }),
    'by a restart from disk': (cluster, file) => [
      async () => {
        await cluster.reload(file, [])
        await cluster.restartAll()
      },
    ],
  }

/** Runs jobs before and after each step, and returns all permits. Only the window may remember them. */
async function expectWindowToKeepUse(
  cluster: MemoryCluster,
  steps: readonly (() => Promise<void>)[],
) {
  let used = 0
  const runJobs = async (cost: number, index: number) => {
    used += cost
    await cluster.check({ ...SUBJECT, cost }, index)
    const refund = cluster.node(index).checks.adjust('refund', { ...SUBJECT, cost: 100 })
    expect(await cluster.until(refund)).toMatchObject({ remaining: 100 - used })
    await cluster.pause(GOSSIP_MS)
  }
  await runJobs(90, 0)
  for (const step of steps) {
    await step()
    for (const index of NODES) await runJobs(1, index)
  }
}

describe.each<[string, Limits]>([
  ['a window and permits', [WINDOW, PERMITS]],
  ['permits and a window', [PERMITS, WINDOW]],
])('%s of equal period swap their lines, and each keeps its counts', (_, limits) => {
  describe.each(Object.entries(FILES))('in %s', (_, fileOf) => {
    test.each(Object.entries(ARRIVALS))('%s', async (_, stepsOf) => {
      const cluster = await MemoryCluster.startWithDisks(NODES.length, fileOf(limits))
      await expectWindowToKeepUse(cluster, stepsOf(cluster, fileOf(limits.toReversed())))
    })
  })

  test.each([{ rule: 'jobs' }, { rule: 'jobs', key: 'key' }])(
    'at run time for %j',
    async (target) => {
      const cluster = await MemoryCluster.startWithDisks(NODES.length, OTHER_LIMITS)
      const set = async (next: Limits) => {
        const editor = new LimitEditor(cluster.node().control.limits)
        await cluster.until(editor.set({ ...target, limits: next }, { author: '' }))
        await cluster.pause(GOSSIP_MS)
      }
      await set(limits)
      const swapBackAndRestart = () => set(limits).then(() => cluster.restartAll())
      await expectWindowToKeepUse(cluster, [() => set(limits.toReversed()), swapBackAndRestart])
    },
  )
})
