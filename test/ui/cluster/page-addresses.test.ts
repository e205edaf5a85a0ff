import { expect, test } from 'vitest'
import type { OverviewMember } from '../../../src/insight/overview/cluster-overview.ts'
import { PageAddresses, pageAddress } from '../../../ui/cluster/page-addresses.ts'
import { member, recent } from './overviews.ts'

test.each([
  ['http://10.0.0.2:9090', 'server', 'http://10.0.0.2:9090/'],
  ['http://127.0.0.1:9091', '127.0.0.1', 'http://127.0.0.1:9091/'],
  ['http://127.0.0.1:9091', 'localhost', 'http://127.0.0.1:9091/'],
])('the page of a node at %s can be opened from %s', (admin, own, address) => {
  expect(pageAddress(admin, own)).toBe(address)
})

test.each([
  ['a loopback address of another machine', 'http://127.0.0.1:9091', '10.0.0.1'],
  ['a Unix socket', 'unix:/run/admin.sock', 'localhost'],
  ['every address', 'http://0.0.0.0:9090', '10.0.0.1'],
  ['a script', 'javascript:alert(1)', 'localhost'],
  ['nothing', null, 'localhost'],
])('there is no link to %s', (_, admin, own) => {
  expect(pageAddress(admin, own)).toBeUndefined()
})

test('the address of a member outlasts its reports and a reload, but not its membership', () => {
  const items = new Map<string, string>()
  const storage = {
    getItem: (name: string) => items.get(name) ?? null,
    setItem: (name: string, value: string) => void items.set(name, value),
  }
  const afterReload = (...members: OverviewMember[]) => {
    const addresses = new PageAddresses(storage, '10.0.0.1')
    addresses.update(members, new Map())
    return addresses.of('id-n2')
  }
  const admin = 'http://10.0.0.2:9090/'
  const report = { lagMs: 0, partition: { reached: 2, members: 2 }, admin, recent: recent(1, []) }
  const cutOff = member('n2', { state: 'dead', linked: false })
  expect(afterReload(member('n2', { report }))).toBe(admin)
  expect(afterReload(cutOff)).toBe(admin)
  expect(afterReload()).toBeUndefined()
  expect(afterReload(cutOff)).toBeUndefined()
})
