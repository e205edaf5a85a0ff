import type { Socket } from 'node:net'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../../../chaos/free-ports.ts'
import { BlackHole } from '../../../support/network/black-hole.ts'
import { Libp2pTransports, until } from '../../../support/network/libp2p-transports.ts'
import { NameServer } from '../../../support/network/name-server.ts'
import { TcpProxy } from '../../../support/network/tcp-proxy.ts'
import { Recorder } from '../../../support/network/transport-recorder.ts'

const transports = new Libp2pTransports()

afterEach(() => transports.stopAll())

/** A node that reaches itself and a living peer through proxies, which are not started yet. */
async function startBehindProxies() {
  const [port = 0, front = 0, peerPort = 0, peerFront = 0] = await freePorts(4)
  const [toSelf, toPeer] = [new TcpProxy(front, port), new TcpProxy(peerFront, peerPort)]
  const names = await NameServer.start()
  names.host('peer.test', '127.0.0.1')
  onTestFinished(async () => {
    for (const proxy of [toSelf, toPeer]) proxy.stop()
    await names.stop()
  })
  const peer = await transports.start('peer', { listen: [`127.0.0.1:${peerPort}`] })
  new Recorder(peer)
  const hooks = { onFailedDial: () => undefined }
  const node = await transports.start('node', {
    listen: [`127.0.0.1:${port}`],
    announce: [toSelf.address],
    nameServers: [names.address],
    onFault(fault) {
      transports.faults('node').push(fault)
      if (fault.type === 'dial-failed') hooks.onFailedDial()
    },
  })
  const recorder = new Recorder(node)
  const dials = () => transports.faults('node').filter(({ type }) => type === 'dial-failed').length
  return {
    node,
    recorder,
    hooks,
    names,
    toSelf,
    toPeer,
    port,
    front,
    peerFront,
    peerName: `peer.test:${peerFront}`,
    dial: (address = toPeer.address) => node.addPeer(peer.self, [address]),
    isLinked: () => recorder.isLinked(peer.self),
    isRefused: () => recorder.linkEvents.includes(`refused ${peer.self}`),
    /** When the second dial has failed, the first one is judged. */
    async failTwice() {
      const before = dials()
      await until('two dials have failed', () => dials() >= before + 2)
    },
  }
}

test('a refusal counts only while the own address of the node does not refuse', async () => {
  const { toSelf, toPeer, dial, isLinked, isRefused, failTwice } = await startBehindProxies()
  await Promise.all([toSelf.start(), toPeer.start()])
  dial()
  await until('they are linked', isLinked)
  for (const proxy of [toSelf, toPeer]) proxy.stop()
  await failTwice()
  expect(isRefused()).toBe(false)
  expect(transports.faults('node').map(({ type }) => type)).toContain('own-address-refused')
  await toSelf.start()
  await until('the refusal counts', isRefused)
})

test.for([
  ['closes', (socket: Socket) => socket.destroy()],
  ['resets', (socket: Socket) => socket.resetAndDestroy()],
] as const)('a proxy that accepts and then %s gives no evidence', async ([, end]) => {
  const { toSelf, toPeer, dial, isRefused, failTwice } = await startBehindProxies()
  toSelf.onConnection = end
  toPeer.onConnection = end
  await Promise.all([toSelf.start(), toPeer.start()])
  dial()
  await failTwice()
  expect(isRefused()).toBe(false)
})

test('a refusal does not count if the proxy returns just after it', async () => {
  const { toSelf, toPeer, hooks, dial, isLinked, isRefused } = await startBehindProxies()
  hooks.onFailedDial = () => void Promise.all([toSelf.start(), toPeer.start()])
  dial()
  await until('the dial is judged', () => isLinked() || isRefused())
  expect(isRefused()).toBe(false)
})

test('a refusal does not count if the proxy closes its ports one after the other', async () => {
  const { toSelf, dial, isRefused, failTwice } = await startBehindProxies()
  toSelf.onConnection = () => toSelf.refuse()
  await toSelf.start()
  dial()
  await failTwice()
  expect(isRefused()).toBe(false)
})

test('a refusal counts if the own address is silent, as behind some NAT', async () => {
  const { front, dial, isRefused } = await startBehindProxies()
  const blackHole = new BlackHole()
  onTestFinished(() => blackHole.close())
  await blackHole.open(front)
  dial()
  await until('the refusal counts', isRefused)
})

test('a refusal does not count if the name of the peer may have further addresses', async () => {
  const { names, toSelf, peerName, dial, isRefused, failTwice } = await startBehindProxies()
  await toSelf.start()
  names.fail('AAAA', 'peer.test', 'SERVFAIL')
  dial(peerName)
  await failTwice()
  expect(isRefused()).toBe(false)
  names.recover()
  await until('the refusal counts', isRefused)
})

test('an address of a seed that refuses connections is silent, because a firewall may do that', async () => {
  const { node, recorder, names, toSelf, port, peerFront } = await startBehindProxies()
  const host = 'peer.test'
  names.service('_weir._tcp.test', { host, port }, { host, port: peerFront })
  await toSelf.start()
  node.join('srv:_weir._tcp.test')
  const listing = () => recorder.listings.findLast(({ nodes }) => nodes.includes(node.self))
  await until('the node is listed', () => listing() !== undefined)
  expect(listing()?.silentAddresses).toBe(1)
})
