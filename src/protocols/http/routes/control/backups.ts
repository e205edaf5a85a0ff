import { Readable } from 'node:stream'
import type { FastifyInstance } from 'fastify'
import { Type } from 'typebox'
import {
  ClusterNotReadyError,
  HashesChangingError,
  InvalidBackupError,
} from '../../../../control/backups/backup-error.ts'
import { encodeFailure, PART_BYTES_MAX } from '../../../../control/backups/backup-format.ts'
import { DROP_REASONS, type RestoreReport } from '../../../../control/backups/restore-report.ts'
import { EntryError } from '../../../../control/store/entry-store.ts'
import { ProblemError, problem } from '../../../server/problem.ts'
import { addRoute } from '../../add-route.ts'
import type { AdminServerDependencies } from '../../admin-dependencies.ts'
import { strictObject } from '../shared-schemas.ts'
import { ENTRY_PROBLEMS } from './edit-request.ts'

const MEDIA_TYPE = 'application/octet-stream'
const TIMEOUT_SECONDS = '60'
/** A client that reads nothing for this long, beyond the wait for members, loses its backup. */
const IDLE_MS = 120_000

const Timeout = Type.Optional(
  Type.String({
    pattern: '^\\d{1,4}$',
    description: `seconds to wait for members that change or do not answer; default ${TIMEOUT_SECONDS}`,
  }),
)
const BackupQuery = strictObject({ timeout: Timeout })
const RestoreQuery = strictObject({
  timeout: Timeout,
  accept_old: Type.Optional(
    Type.Enum(['true', 'false'], {
      type: 'string',
      description: 'true: also restore the limits of a backup that is older than 90 days',
    }),
  ),
})

const Backup = Type.Unsafe<Buffer | undefined>({
  description: `a backup of at most ${PART_BYTES_MAX} bytes; "weir restore" divides larger ones`,
})

const RestoreBody = Type.Unsafe<RestoreReport>(
  Type.Object({
    limits: Type.Object({
      restored: Type.Integer(),
      known: Type.Integer({ description: 'the cluster had them already' }),
      outdated: Type.Integer({ description: 'they were changed or removed after the backup' }),
    }),
    dropped: Type.Array(
      Type.Object({
        rule: Type.String(),
        reason: Type.Enum([...DROP_REASONS], { type: 'string' }),
        node: Type.String(),
        counts: Type.Integer({ description: 'one for each key and writer' }),
      }),
      { description: 'the counts that nodes have not merged' },
    ),
  }),
)

/** Backups of the whole cluster. */
export function addBackupRoutes(app: FastifyInstance, { backups }: AdminServerDependencies): void {
  app.removeAllContentTypeParsers()
  app.addContentTypeParser('*', (_request: unknown, payload: Readable) => readBackup(payload))

  addRoute(app, 'GET', '/api/v1/backup', {
    summary: 'Write a backup of the slow counts and run-time limits of all nodes',
    querystring: BackupQuery,
    handler: async ({ query: { timeout = TIMEOUT_SECONDS } }, reply) => {
      const waitMs = 1_000 * Number(timeout)
      const chunks = backups.write(waitMs)
      reply.raw.once('close', () => void chunks.return())
      reply.raw.setTimeout(waitMs + IDLE_MS, () => reply.raw.destroy())
      // The first chunk comes when all members are ready. Until then a failure gets an error status.
      const first = await chunks.next().catch(refuse)
      return reply.type(MEDIA_TYPE).send(Readable.from(withFailure(first, chunks)))
    },
  })

  addRoute(app, 'POST', '/api/v1/restore', {
    summary: 'Merge a backup into the cluster',
    querystring: RestoreQuery,
    consumes: [MEDIA_TYPE],
    body: Backup,
    response: { 200: RestoreBody },
    handler: async ({ query, body = Buffer.alloc(0) }, reply) => {
      const waitMs = 1_000 * Number(query.timeout ?? TIMEOUT_SECONDS)
      const options = { waitMs, acceptsOld: query.accept_old === 'true' }
      const report = await backups.restore(body, options).catch((cause: unknown) => {
        if (cause instanceof HashesChangingError) reply.header('retry-after', 1)
        return refuse(cause)
      })
      return reply.send(report)
    },
  })
}

async function* withFailure(
  first: IteratorResult<Buffer, void>,
  rest: AsyncGenerator<Buffer, void>,
): AsyncGenerator<Buffer> {
  try {
    if (first.done !== true) yield first.value
    yield* rest
  } catch (error) {
    if (!(error instanceof ClusterNotReadyError)) throw error
    yield encodeFailure(error.message)
  }
}

/** Reads to the end of a body that is too long, so that its sender gets the answer. */
async function readBackup(payload: Readable): Promise<Buffer> {
  const chunks: Buffer[] = []
  let bytes = 0
  try {
    for await (const chunk of payload as AsyncIterable<Buffer>) {
      bytes += chunk.length
      if (bytes <= PART_BYTES_MAX) chunks.push(chunk)
    }
  } catch (cause) {
    const detail = 'The body ended before it was complete.'
    throw new ProblemError(problem('malformed_http', detail), { cause })
  }
  if (bytes <= PART_BYTES_MAX) return Buffer.concat(chunks)
  const detail = `The body is longer than ${PART_BYTES_MAX} bytes: use "weir restore", which sends a backup in parts.`
  throw new ProblemError(problem('body_too_large', detail))
}

function refuse(cause: unknown): never {
  if (cause instanceof InvalidBackupError) {
    const detail = `The backup is refused, because ${cause.message}.`
    throw new ProblemError(problem('invalid_backup', detail, { reason: cause.reason }), { cause })
  }
  if (cause instanceof ClusterNotReadyError)
    throw new ProblemError(problem('cluster_not_ready', cause.message), { cause })
  if (cause instanceof EntryError)
    throw new ProblemError(problem(ENTRY_PROBLEMS[cause.code], cause.message), { cause })
  throw cause
}
