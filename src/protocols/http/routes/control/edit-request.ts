import type { FastifyReply, FastifyRequest } from 'fastify'
import type { UnlocatedError } from '../../../../base/documents/diagnostic.ts'
import type { EditOptions, LimitEditor } from '../../../../control/managed/limit-editor.ts'
import { EntryError, type EntryErrorCode } from '../../../../control/store/entry-store.ts'
import type { LimitImpact } from '../../../../insight/keys/top/limit-impact.ts'
import { type ProblemCode, problem } from '../../../server/problem.ts'
import { FIELD_ERRORS_MAX } from '../../../server/resource-limits.ts'
import { tokenName } from '../../auth/bearer-auth.ts'
import {
  escapePointerToken,
  type FieldError,
  fieldErrorsProblem,
} from '../../errors/field-error.ts'
import { sendProblem } from '../../errors/send-problem.ts'
import { failedPrecondition } from '../../preconditions.ts'
import type { EditQuery } from './limit-schema.ts'

/** How long a change waits for all members, if the request wants it. */
const WAIT_FOR_ALL_MS = 5_000

/**
 * Reads the options of a change. If the token has a name, that is the author, whatever the query
 * says.
 */
export function editOptions(request: FastifyRequest<{ Querystring: EditQuery }>): EditOptions {
  const { author = '', reason, dry_run: dryRun, wait } = request.query
  return {
    author: tokenName(request) || author,
    reason,
    isDryRun: dryRun === 'true',
    ...(wait === 'all' && { waitForAll: true, timeoutMs: WAIT_FOR_ALL_MS }),
    accepts: (version) => failedPrecondition(request, version) === undefined,
  }
}

/** Makes a change, and sends its result. `impact`: only of a dry run. */
export async function sendEdited(
  reply: FastifyReply,
  edit: ReturnType<LimitEditor['remove']>,
  impact?: LimitImpact,
): Promise<FastifyReply> {
  const result = await acceptedEdit(reply, edit)
  if (result === undefined) return reply
  const { limit, changes, warnings, isNew, acknowledgement } = result
  if (limit !== undefined) reply.header('etag', `"${limit.version}"`)
  if (acknowledgement === undefined) return reply.send({ changes, warnings, impact })
  const { missing, isReplicated } = acknowledgement
  if (isNew && limit !== undefined) {
    reply.header('location', `/api/v1/rate-limits/${limit.id}`).code(201)
  }
  // 202: the change applies, but no other node has it yet, so it would be lost with this node.
  if (!isReplicated) reply.code(202)
  return reply.send({ ...limit, changes, warnings, missing, replicated: isReplicated })
}

/** A change that is not possible. */
interface Refusal {
  readonly type: 'refused'
  readonly code: ProblemCode
  readonly detail: string
  readonly errors?: readonly UnlocatedError[]
}

/** Returns undefined if the change is refused or cannot be stored. Then the problem is sent. */
export async function acceptedEdit<Result extends { readonly type: 'edited' } | Refusal>(
  reply: FastifyReply,
  edit: Result | Promise<Result>,
): Promise<Exclude<Result, Refusal> | undefined> {
  try {
    const result = await edit
    if (result.type === 'edited') return result as Exclude<Result, Refusal>
    sendRefusal(reply, result)
  } catch (error) {
    if (!(error instanceof EntryError)) throw error
    sendProblem(reply, problem(ENTRY_PROBLEMS[error.code], error.message))
  }
  return undefined
}

export const ENTRY_PROBLEMS = {
  too_large: 'body_too_large',
  too_many: 'too_many_entries',
  not_stored: 'not_stored',
} as const satisfies Record<EntryErrorCode, ProblemCode>

function sendRefusal(reply: FastifyReply, { code, detail, errors }: Refusal): FastifyReply {
  if (errors === undefined) return sendProblem(reply, problem(code, detail))
  const listed = errors.slice(0, FIELD_ERRORS_MAX).map(toFieldError)
  return sendProblem(reply, fieldErrorsProblem(code, listed, errors.length))
}

export function toFieldError({ path, code, message }: UnlocatedError): FieldError {
  const pointer = path.map((step) => `/${escapePointerToken(step)}`).join('')
  return { in: 'body', pointer, code, detail: message }
}
