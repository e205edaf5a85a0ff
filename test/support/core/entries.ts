import { createHash } from 'node:crypto'
import type { EntryWrite } from '../../../cluster/entries/entry.ts'
import { ENTRY_ID_LENGTH } from '../../../cluster/entries/entry-id.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { LimitIds } from '../../../src/control/managed/limit-ids.ts'
import type { IdSecret } from '../../../src/control/store/entry-log.ts'
import { deriveHashSecrets } from '../../../src/runtime/cluster/hash-secrets.ts'

/** The ids of limits in tests without a cluster's secret. */
export const LIMIT_IDS = new LimitIds(deriveHashSecrets(Buffer.from('weir')))

/** For logs whose ids are always made with the same secret. */
export const ID_SECRET: IdSecret = {
  name: LIMIT_IDS.secretName,
  convert: () => {
    throw new Error('the secret has not changed')
  },
}

/** The id of a numbered entry, as a server derives ids. */
export function entryId(number: number): string {
  return createHash('sha256')
    .update(`entry ${number}`)
    .digest('base64url')
    .slice(0, ENTRY_ID_LENGTH)
}

export interface EntryWriteParts {
  readonly id?: string
  readonly value?: string | null
  readonly wallMs?: number
  readonly logical?: number
  readonly node?: string
}

export function entryWrite(parts: EntryWriteParts = {}): EntryWrite {
  const { id = entryId(0), value = 'value', wallMs = 1, logical = 0, node = 'a' } = parts
  const stamp = { timestamp: { wallMs, logical }, node: node as NodeId }
  return { id, value, stamp, author: 'ops', reason: '' }
}
