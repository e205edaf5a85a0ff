import { afterAll, beforeAll, onTestFinished } from 'vitest'
import { RealCluster } from './real-cluster.ts'

type Start = Parameters<RealCluster['startNodes']>

/** Real nodes for the tests of a file or group. They end after every later `afterAll`. */
export function temporaryCluster(...start: Start): RealCluster {
  const cluster = new RealCluster()
  beforeAll(() => cluster.startNodes(...start))
  afterAll(() => cluster.stop())
  return cluster
}

/** Real nodes that end with the running test. */
export async function clusterOfTest(...start: Start): Promise<RealCluster> {
  const cluster = new RealCluster()
  onTestFinished(() => cluster.stop())
  await cluster.startNodes(...start)
  return cluster
}

/** Only the rules and the secret. The nodes that the running test launches end with it. */
export async function emptyCluster(rules?: string): Promise<RealCluster> {
  const cluster = new RealCluster()
  onTestFinished(() => cluster.stop())
  await cluster.prepare(rules)
  return cluster
}
