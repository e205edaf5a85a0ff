import { expect, onTestFinished, test } from 'vitest'
import { CLOSED_HOLD_MS } from '../../cluster/timing.ts'
import { freePorts } from '../chaos/free-ports.ts'
import { nodesToClose } from '../support/in-process/nodes-to-close.ts'
import { TcpProxy } from '../support/network/tcp-proxy.ts'

const nodes = nodesToClose()
const rules = [{ name: 'demo', on_partition: 'closed', limits: [{ rate: '30/d' }] }]

test('nodes whose proxies close all links and refuse new ones keep their limit', async () => {
  const ports = await freePorts(6)
  const proxies = ports.slice(3).map((front, at) => new TcpProxy(front, ports[at] as number))
  const startProxies = () => Promise.all(proxies.map((proxy) => proxy.start()))
  const stopProxies = () => {
    for (const proxy of proxies) proxy.stop()
  }
  onTestFinished(stopProxies)
  await startProxies()
  const seeds = proxies.map(({ address }) => address)
  const all = await Promise.all(
    seeds.map((address, at) => {
      const cluster = { listen: [`127.0.0.1:${ports[at]}`], advertise: [address], seeds }
      return nodes.create({ name: `n${at}`, rules, cluster })
    }),
  )
  const sides = () => all.map((node) => node.status().partition)
  await expect.poll(sides).toEqual(all.map(() => ({ reached: 3, members: 3 })))

  stopProxies()
  // A closed link would become evidence after the hold.
  const peers = () => all.flatMap((node) => node.status().members.filter(({ self }) => !self))
  const silenceMs = () => Math.min(...peers().map(({ heardMsAgo }) => heardMsAgo ?? 0))
  await expect.poll(silenceMs).toBeGreaterThan(CLOSED_HOLD_MS + 2_000)
  expect(sides()).toEqual(all.map(() => ({ reached: 1, members: 3 })))
  for (const node of all)
    expect(await node.check({ rule: 'demo', key: 'a' })).toMatchObject({ allowed: false })

  await startProxies()
  await expect.poll(sides).toEqual(all.map(() => ({ reached: 3, members: 3 })))
})
