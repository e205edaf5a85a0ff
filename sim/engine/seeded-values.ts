import { type Random, seededRandom } from '../../cluster/random.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type { KeyHash } from '../../src/core/limiter/key-hash.ts'
import { hashText } from './trace-hash.ts'

/** The ids of the nodes: `n1`, `n2`, … */
export function nodeName(index: number): NodeId {
  return `n${index + 1}` as NodeId
}

/** The secret that places keys on the ring. It depends on the seed. */
export function hashKeyOf(seed: number): KeyHash {
  const secret = randomStream(seed, 'hash key')
  return { hi: secret.nextInt(2 ** 31), lo: secret.nextInt(2 ** 31) }
}

/** An independent random stream for one purpose. */
export function randomStream(seed: number, concern: string): Random {
  return seededRandom(hashText(`${seed} ${concern}`))
}

const CORRELATED_DRAWS = 16

/**
 * A stream for choices that must be independent from the first one on. The first numbers of the streams
 * of one seed are correlated, so some features would seldom meet.
 */
export function mixedStream(seed: number, concern: string): Random {
  const random = randomStream(seed, concern)
  for (let draw = 0; draw < CORRELATED_DRAWS; draw++) random.nextInt(2)
  return random
}
