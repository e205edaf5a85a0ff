import { once } from 'node:events'
import { connect } from 'node:net'
import { networkInterfaces } from 'node:os'
import { expect, onTestFinished, test } from 'vitest'
import { generatePreSharedKey } from '../../../cluster/libp2p/security/pre-shared-key.ts'
import { freePorts } from '../../chaos/free-ports.ts'
import { Libp2pTransports } from '../../support/network/libp2p-transports.ts'

test('with only a port, a node accepts peers on all interfaces, by IPv4 and IPv6', async () => {
  const transports = new Libp2pTransports()
  onTestFinished(() => transports.stopAll())
  const [port = 0] = await freePorts(1)
  const listen = [`:${port}`]
  await expect(transports.start('a', { listen })).rejects.toThrow('without a pre-shared key')

  const { addresses } = await transports.start('a', {
    listen,
    preSharedKey: generatePreSharedKey(),
  })
  const own = Object.values(networkInterfaces()).flatMap((ofInterface = []) => ofInterface)
  for (const { address } of own.filter(({ internal }) => internal)) {
    const socket = connect(port, address)
    await once(socket, 'connect')
    socket.destroy()
  }
  const [announced] = addresses.map((address) => address.split('/')[2])
  expect(own.map(({ address }) => address)).toContain(announced)
})
