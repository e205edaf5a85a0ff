import { afterEach, expect, test } from 'vitest'
import { createIdentity } from '../../../../cluster/libp2p/security/identity.ts'
import { Libp2pTransports, until } from '../../../support/network/libp2p-transports.ts'
import { Recorder } from '../../../support/network/transport-recorder.ts'

const transports = new Libp2pTransports()
afterEach(() => transports.stopAll())

const typesOf = (name: string) => new Set(transports.faults(name).map(({ type }) => type))
const withoutId = (address = '') => address.replace(/\/p2p\/.*/, '')

test('a node with a copied identity is reported, and a node that dials itself is not', async () => {
  const privateKey = await createIdentity()
  const original = await transports.start('original', { privateKey })
  new Recorder(original)
  const seeds = original.addresses.map(withoutId)
  const copy = await transports.start('copy', { privateKey, seeds })
  new Recorder(copy)
  await until('the copy is noticed', () => typesOf('copy').has('duplicate-identity'))
  original.join(seeds[0] ?? '')
  await until('it has dialled itself', () => typesOf('original').has('self-dialled'))
  expect([
    typesOf('copy').has('self-dialled'),
    typesOf('original').has('duplicate-identity'),
  ]).toEqual([false, false])
})
