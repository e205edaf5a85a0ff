import type { TestNode } from './frozen.ts'

/** @throws Error if the node refuses. */
export async function backupOf({ admin }: TestNode): Promise<Buffer> {
  const { statusCode, body, rawPayload } = await admin.inject('/api/v1/backup')
  if (statusCode !== 200) throw new Error(`the backup is answered with ${statusCode}: ${body}`)
  return rawPayload
}

/** @throws Error if the node refuses. */
export async function restore({ admin }: TestNode, payload: Buffer): Promise<void> {
  const { statusCode, body } = await admin.inject({
    method: 'POST',
    url: '/api/v1/restore',
    payload,
  })
  if (statusCode !== 200) throw new Error(`the restore is answered with ${statusCode}: ${body}`)
}
