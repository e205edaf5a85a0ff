import { Readable } from 'node:stream'
import type { FastifyInstance, FastifyReply } from 'fastify'
import { Type } from 'typebox'
import { LimitFileError } from '../../../../control/managed/files/limit-file.ts'
import type { InvalidLine, WarnedLine } from '../../../../control/managed/imports/import-batch.ts'
import {
  type ImportProgress,
  importLimits,
} from '../../../../control/managed/imports/limit-import.ts'
import { UndoError, undoImport } from '../../../../control/managed/imports/undo-import.ts'
import { EXPORT_FORMATS, exportLimits } from '../../../../control/managed/views/limit-export.ts'
import { EntryError } from '../../../../control/store/entry-store.ts'
import { type Problem, ProblemError, problem } from '../../../server/problem.ts'
import { addRoute } from '../../add-route.ts'
import type { AdminServerDependencies } from '../../admin-dependencies.ts'
import { strictObject } from '../shared-schemas.ts'
import { ENTRY_PROBLEMS, editOptions, toFieldError } from './edit-request.ts'
import { ImportParams, ImportQuery } from './limit-schema.ts'

export const IMPORT_PATH = '/api/v1/rate-limits/import'
const NDJSON = 'application/x-ndjson'
const MEDIA_TYPES = { ndjson: NDJSON, csv: 'text/csv; charset=utf-8' }

const ExportQuery = strictObject({
  format: Type.Optional(
    Type.Enum([...EXPORT_FORMATS], {
      type: 'string',
      description: 'ndjson (the default): one JSON object per line; csv: for spreadsheets',
    }),
  ),
})

/** The parser passes the stream on. */
const LimitFile = Type.Unsafe<Readable | undefined>({
  description: 'one JSON object per line, or CSV with a heading such as rule,key,limits,burst',
})

/** Files with limits, of any size. */
export function addLimitFileRoutes(
  app: FastifyInstance,
  { limits }: AdminServerDependencies,
): void {
  app.removeAllContentTypeParsers()
  // Accepts every media type, because programs label the same file differently. The format is
  // recognised from the content.
  app.addContentTypeParser('*', (_request, payload, parsed) => parsed(null, payload))

  addRoute(app, 'GET', '/api/v1/rate-limits/export', {
    summary: 'Export all limits that are set at run time',
    querystring: ExportQuery,
    handler: async ({ query: { format = 'ndjson' } }, reply) =>
      reply.type(MEDIA_TYPES[format]).send(Readable.from(exportLimits(limits, format))),
  })

  addRoute(app, 'POST', IMPORT_PATH, {
    summary: 'Set the limits in a file: JSON lines, or CSV of a spreadsheet',
    querystring: ImportQuery,
    consumes: [NDJSON, 'text/csv'],
    body: LimitFile,
    handler: async (request, reply) => {
      const chunks = request.body ?? Readable.from([])
      return sendEvents(reply, importLimits(limits, chunks, editOptions(request)))
    },
  })

  addRoute(app, 'POST', `${IMPORT_PATH}/:import/undo`, {
    summary: 'Restore all limits as they were before an import',
    params: ImportParams,
    querystring: ImportQuery,
    handler: async (request, reply) =>
      sendEvents(reply, undoImport(limits, request.params.import, editOptions(request))),
  })
}

async function sendEvents(
  reply: FastifyReply,
  events: AsyncGenerator<ImportEvent, void>,
): Promise<FastifyReply> {
  // Reads the first event before the response starts, so that an unusable file gets an error
  // status.
  const first = await events.next().catch(refuseFile)
  return reply.type(NDJSON).send(Readable.from(renderEvents(first, events)))
}

type ImportEvent = InvalidLine | WarnedLine | ImportProgress

function refuseFile(error: unknown): never {
  throw new ProblemError(toProblem(error), { cause: error })
}

function toProblem(error: unknown): Problem {
  if (error instanceof EntryError) return problem(ENTRY_PROBLEMS[error.code], error.message)
  if (error instanceof UndoError) return problem('nothing_to_undo', error.message)
  if (error instanceof LimitFileError) return problem('invalid_limits', error.message)
  if (!isAborted(error)) throw error
  return problem('malformed_http', 'The body ended before it was complete.')
}

/** Whether the client has closed the connection. */
function isAborted(error: unknown): boolean {
  return error instanceof Error && 'code' in error && error.code === 'ECONNRESET'
}

/** The last line says that the import is complete, or why it has ended. */
async function* renderEvents(
  first: IteratorResult<ImportEvent, void>,
  events: AsyncGenerator<ImportEvent, void>,
): AsyncGenerator<string> {
  let progress: ImportEvent | undefined
  try {
    for (let next = first; next.done !== true; next = await events.next()) {
      if ('lines' in next.value) progress = next.value
      yield render(next.value)
    }
    yield `${JSON.stringify({ ...progress, done: true })}\n`
  } catch (error) {
    yield `${JSON.stringify({ ...progress, error: toProblem(error) })}\n`
  }
}

function render(event: ImportEvent): string {
  return `${JSON.stringify('line' in event ? renderLine(event) : event)}\n`
}

/** Every event about a line has `errors`, as the manual shows, so warnings have an empty list. */
function renderLine(event: InvalidLine | WarnedLine): object {
  if ('warnings' in event) return { line: event.line, errors: [], warnings: event.warnings }
  return { line: event.line, errors: event.errors.map(toFieldError) }
}
