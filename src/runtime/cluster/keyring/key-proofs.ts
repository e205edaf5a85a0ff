import { createHmac, randomBytes } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import type { Logger } from 'pino'
import type { Libp2pTransport } from '../../../../cluster/libp2p/transport.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { type ClusterQueries, defineQuery } from '../cluster-queries.ts'
import { isText, listOf } from '../node-reports.ts'
import type { ClusterKey } from './keyring.ts'

/**
 * A peer is asked this many times, once a second. Fewer: a busy peer loses its link. More: a holder
 * of a removed key stays longer.
 */
const ATTEMPTS = 5
const CHALLENGE_BYTES = 16

/** The question is a random text. The report has one proof for each key of the node. */
const KEY_PROOFS = defineQuery({
  subject: 'key proofs',
  isQuestion: (question): question is string =>
    isText(question) && question.length === 2 * CHALLENGE_BYTES,
  isReport: listOf(isText),
})

export interface KeyProofsDependencies {
  readonly transport: Pick<Libp2pTransport, 'self' | 'peersWithoutKey' | 'admit' | 'disconnect'>
  readonly queries: Pick<ClusterQueries, 'ask' | 'answer'>
  /** The present keys of this node. */
  readonly keys: () => readonly ClusterKey[]
  readonly log: Logger
}

/**
 * Decides which peers stay when the key of their handshake is removed: those that prove that they have
 * another one.
 *
 * Closing all such links would be simpler, but checks in flight would be decided twice. A link can
 * stay, because its encryption comes from a key exchange between two identities: the removed key
 * does not let a third party read or change it.
 */
export class KeyProofs {
  readonly #dependencies: KeyProofsDependencies
  #examination: AbortController | undefined

  constructor(dependencies: KeyProofsDependencies) {
    this.#dependencies = dependencies
    const { queries, transport, keys } = dependencies
    queries.answer(KEY_PROOFS, (challenge) =>
      keys().map((key) => proofOf(key, transport.self, challenge)),
    )
  }

  /** Call it after each change of the keys. Never rejects. */
  async examinePeers(): Promise<void> {
    const { transport, log } = this.#dependencies
    this.stop()
    this.#examination = new AbortController()
    const { signal } = this.#examination
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const peers = transport.peersWithoutKey()
      if (peers.length === 0) return
      await Promise.all([this.#ask(peers), delay(KEY_PROOFS.timeoutMs, undefined, { ref: false })])
      if (signal.aborted) return
    }
    for (const peer of transport.peersWithoutKey()) {
      transport.disconnect(peer, 'the key of this peer was removed')
      log.warn(
        { event: 'peer_key_removed', peer },
        'this peer has shown no key of the keyring, and is cut off: give it the present secret file, or stop it',
      )
    }
  }

  stop(): void {
    this.#examination?.abort()
  }

  async #ask(peers: readonly NodeId[]): Promise<void> {
    const { transport, queries, keys } = this.#dependencies
    const challenge = randomBytes(CHALLENGE_BYTES).toString('hex')
    const { reports } = await queries.ask(KEY_PROOFS, challenge, peers)
    for (const { id, value: proofs } of reports) {
      // Each challenge is used once, so the time of this comparison is of no use to the peer.
      const key = keys().find((one) => proofs.includes(proofOf(one, id, challenge)))
      if (key !== undefined) transport.admit(id, key.bytes)
    }
  }
}

/** It names its author, so a peer cannot pass the challenge on and return another node's proof. */
function proofOf({ bytes }: ClusterKey, author: NodeId, challenge: string): string {
  const text = `weir key proof ${author} ${challenge}`
  return createHmac('sha256', bytes).update(text).digest('base64url')
}
