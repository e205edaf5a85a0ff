import { describe, expect, test } from 'vitest'
import {
  formatSeedAddress,
  parseSeedAddress,
} from '../../../../../cluster/libp2p/discovery/seed-address.ts'
import { memberRecord } from '../../../../support/core/nodes.ts'
import { buildServers } from '../../../../support/http/http-servers.ts'

type Doors = ReturnType<typeof buildServers>

/** The servers of n1, which knows the dead n2 and accepts two seeds. */
function serversInCluster(): Doors {
  const seeds = new Set<string>()
  const join = (address: string) => {
    const seed = formatSeedAddress(parseSeedAddress(address))
    if (seeds.size < 2) seeds.add(seed)
    return seeds.has(seed)
  }
  const servers = buildServers({ discovery: { join } })
  servers.node.addDeadMember()
  return servers
}

async function order({ admin }: Doors, action: 'forget' | 'join', payload: object) {
  const reply = await admin.inject({ method: 'POST', url: `/api/v1/cluster/${action}`, payload })
  return { status: reply.statusCode, ...reply.json() }
}

describe('forgetting a member', () => {
  test('works by name or id, and marks it as left', async () => {
    for (const node of ['n2', 'id-2']) {
      const doors = serversInCluster()
      const { membership } = doors.node
      expect(membership.possiblyAlive().size).toBe(2)
      expect(await order(doors, 'forget', { node })).toEqual({
        status: 200,
        node: 'n2',
        id: 'id-2',
      })
      expect(membership.possiblyAlive().size).toBe(1)
      expect(doors.node.status.cluster().members.map(({ state }) => state)).toEqual([
        'active',
        'left',
      ])
    }
  })

  test('is rejected with a reason if it is alive', async () => {
    const doors = serversInCluster()
    const { membership, nowMs } = doors.node
    membership.merge(memberRecord('id-3', 'active', { name: 'n3' }), nowMs)
    const linked = memberRecord('id-4', 'active', { name: 'n4' })
    membership.merge(linked, nowMs - 10_000)
    membership.onLinkUp(linked.id, nowMs - 10_000)
    const whys = {
      n1: 'is the node that was asked',
      n3: 'has been heard',
      n4: 'a link to it is open',
    }
    for (const [node, why] of Object.entries(whys)) {
      const answer = await order(doors, 'forget', { node })
      expect(answer).toMatchObject({ status: 409, code: 'member_alive' })
      expect(answer.detail).toContain(why)
    }
    expect(membership.possiblyAlive().size).toBe(4)
  })

  test('needs the id if several members have the name', async () => {
    const doors = serversInCluster()
    const { membership, nowMs } = doors.node
    membership.merge(memberRecord('id-9', 'active', { name: 'n2' }), nowMs)
    expect(await order(doors, 'forget', { node: 'n2' })).toMatchObject({
      status: 409,
      code: 'ambiguous_member',
      detail: '2 members are called "n2": name its id, one of id-2 (dead), id-9 (active)',
    })
    expect(await order(doors, 'forget', { node: 'id-2' })).toMatchObject({ status: 200 })
  })

  test('lists the known members if it does not exist', async () => {
    expect(await order(serversInCluster(), 'forget', { node: '__proto__' })).toMatchObject({
      status: 404,
      code: 'unknown_member',
      detail: 'no member is called "__proto__" (known: n2)',
    })
  })
})

describe('joining members at another address', () => {
  test('accepts the format of the option seeds', async () => {
    for (const address of ['10.0.0.7:4001', 'srv:_weir._tcp.example.com']) {
      expect(await order(serversInCluster(), 'join', { address })).toEqual({ status: 200, address })
    }
    expect(await order(serversInCluster(), 'join', { address: 'somewhere' })).toMatchObject({
      status: 400,
      code: 'invalid_address',
      detail: expect.stringMatching(/^seed "somewhere": it has no port.*expected host:port/),
    })
  })

  test('works up to the maximum number of seeds', async () => {
    const doors = serversInCluster()
    const statuses: number[] = []
    for (const address of ['a:1', 'b:1', 'c:1', 'a:1']) {
      statuses.push((await order(doors, 'join', { address })).status)
    }
    expect(statuses).toEqual([200, 200, 409, 200])
    expect(await order(doors, 'join', { address: 'c:1' })).toMatchObject({ code: 'too_many_seeds' })
  })

  test('is rejected on a node without a cluster', async () => {
    const answer = await order(buildServers(), 'join', { address: 'a:1' })
    expect(answer).toMatchObject({ status: 409, code: 'not_clustered' })
  })
})

test.each([
  ['forget', {}],
  ['forget', { node: '' }],
  ['forget', { node: 'n2', force: true }],
  ['forget', { node: 2 }],
  ['forget', { node: 'x'.repeat(65) }],
  ['join', { address: 'x'.repeat(351) }],
  ['join', { node: 'n2' }],
] as const)('%s rejects the invalid body %o', async (action, body) => {
  expect(await order(buildServers(), action, body)).toMatchObject({ code: 'invalid_request' })
})

test('the data server has no routes for administration', async () => {
  const { data } = buildServers()
  for (const action of ['forget', 'join']) {
    const reply = await data.inject({ method: 'POST', url: `/api/v1/cluster/${action}` })
    expect(reply.statusCode).toBe(404)
  }
})
