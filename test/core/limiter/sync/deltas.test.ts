import { expect, test } from 'vitest'
import { check, limiterOf, NOW_MS } from '../../../support/core/limiters.ts'
import { policyOf, ruleOf } from '../../../support/core/policies.ts'

/** The node n1 has admitted one check of a key that n2 and n3 replicate. */
function createOwner() {
  const limiter = limiterOf([ruleOf(policyOf(100, 60_000, 100))], 'n1')
  const owner = {
    replicas: ['n1', 'n2', 'n3'],
    /** How often a round has asked for the replicas of the key. */
    visits: 0,
    admit: () => check(limiter, 1, NOW_MS),
    /** Returns who gets counts in a round in which these peers have their turn. */
    round(...turn: string[]): string[] {
      const defers = (recipient: string) => !turn.includes(recipient)
      const replicasOf = () => {
        owner.visits += 1
        return owner.replicas
      }
      limiter.deltas.resumeDeferred(defers)
      return [...limiter.deltas.takeByRecipient(replicasOf, 0, NOW_MS, 10, defers).keys()]
    },
    takeAll() {
      limiter.deltas.resumeDeferred()
      return limiter.deltas.take(0, NOW_MS)
    },
  }
  owner.admit()
  return owner
}

test('each replica gets a key once, and other rounds do not look at it', () => {
  const owner = createOwner()
  const turns = ['n4', 'n5', 'n2', 'n6', 'n2', 'n3', 'n2', 'n3']
  expect(turns.flatMap((peer) => owner.round(peer))).toEqual(['n2', 'n3'])
  expect(owner.visits).toBe(3)
})

test('a further admission goes to a replica that has got the key already', () => {
  const owner = createOwner()
  expect(owner.round('n2')).toEqual(['n2'])
  owner.admit()
  expect([owner.round('n2'), owner.round('n3')]).toEqual([['n2'], ['n3']])
})

test('a key that has waited goes to the replicas that it has by then', () => {
  const owner = createOwner()
  owner.round('n2')
  owner.replicas = ['n1', 'n2', 'n4']
  expect([owner.round('n3'), owner.round('n2', 'n4')]).toEqual([[], ['n4']])
})

test('the last counts of a node include the keys that wait', () => {
  const owner = createOwner()
  owner.round('n4')
  owner.round('n5')
  expect(owner.takeAll()).toHaveLength(1)
  expect(owner.takeAll()).toEqual([])
})
