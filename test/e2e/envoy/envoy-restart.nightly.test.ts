import { setTimeout as after } from 'node:timers/promises'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { envoyPackage } from '../../support/envoy/envoy.ts'
import { RULES, startLoad } from '../../support/envoy/experiment.ts'
import { GatewayCluster } from '../../support/envoy/gateway-cluster.ts'

/** Much longer than Envoy's default, so that a call is lost only if its connection is lost. */
const TIMEOUT = '2s'

const found = envoyPackage.install()
const cluster = new GatewayCluster()

beforeAll(async () => {
  if (found === true) await cluster.open(RULES, 'loopback', TIMEOUT)
})
afterAll(async () => {
  await cluster.stop()
})

test('a rolling restart behind Envoy loses no call', async ({ skip }) => {
  if (found !== true) return skip(found)
  const load = startLoad(cluster)
  await cluster.restartAll()
  await after(1_000)
  const log = await load.takeLog()
  await load.stop()
  expect(log.length).toBeGreaterThan(0)
  expect(log.filter(({ isDecided }) => !isDecided)).toEqual([])
  expect(await cluster.envoy.passedWithoutAnswer()).toBe(0)
})
