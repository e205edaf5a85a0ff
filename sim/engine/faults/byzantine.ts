import type { Message } from '../../../cluster/message.ts'
import { encodeMessage } from '../../../cluster/wire/message-codec.ts'
import type { Counts, CountsBlock } from '../../../crdt/counts.ts'
import { countEntriesOf } from '../network/count-entries.ts'

/**
 * The wrong behaviour of a byzantine node.
 *
 * - `inflate`: it claims to have admitted far more of every key than it has. It does not inflate
 *   refunds.
 * - `garble`: its frames contain garbage.
 * - `foreign-version`: it speaks a protocol version that no other node understands. It does not
 *   understand theirs.
 */
export type ByzantineBehaviour = 'inflate' | 'garble' | 'foreign-version'

/** Claimed admissions for each real one. */
const INFLATION_FACTOR = 20

/** Encodes a message as a byzantine node sends it. */
export function encodeByzantine(message: Message, behaviour: ByzantineBehaviour): Uint8Array {
  switch (behaviour) {
    case 'inflate':
      return encodeMessage(
        'counts' in message ? { ...message, counts: inflateCounts(message.counts) } : message,
      )
    case 'garble':
      return encodeMessage(message).map((byte, at) => (at % 3 === 0 ? byte ^ 0xa5 : byte))
    case 'foreign-version':
      return withForeignVersion(encodeMessage(message))
    default:
      return behaviour satisfies never
  }
}

function inflateCounts(counts: Counts): Counts {
  return { ...counts, blocks: counts.blocks.map((block) => inflateBlock(block, counts.actors)) }
}

function inflateBlock(block: CountsBlock, actors: Counts['actors']): CountsBlock {
  const entries = [...block.entries]
  for (const { actor, counts, at } of countEntriesOf(block)) {
    if (actors[actor]?.credit === true) continue
    for (const [index, count] of counts.entries()) entries[at + index] = count * INFLATION_FACTOR
  }
  return { ...block, entries }
}

/**
 * The same frame with another protocol version. A frame begins with `[version, kind, …]` in
 * MessagePack.
 */
function withForeignVersion(frame: Uint8Array): Uint8Array {
  const foreign = frame.slice()
  // The head of an array takes one byte, or three from 16 elements on. The version follows it.
  const version = (frame[0] as number) === 0xdc ? 3 : 1
  foreign[version] = 0x02
  return foreign
}
