import type { IncomingHttpHeaders } from 'node:http'
import type { FastifyReply } from 'fastify'
import type { RuleCheckResult } from '../../../../rules/evaluation/rule-answer.ts'
import type { Checks, IndexedRejection, RejectedBatch } from '../../../../runtime/checks/checks.ts'
import { type Problem, problem } from '../../../server/problem.ts'
import { FIELD_ERRORS_MAX } from '../../../server/resource-limits.ts'
import { atEndOfTurn } from '../../end-of-turn.ts'
import { type FieldError, fieldErrorsProblem } from '../../errors/field-error.ts'
import { sendProblem } from '../../errors/send-problem.ts'
import { answersJson, columnsJson, type Serialiser } from '../answers/answers-json.ts'
import { rejectionHeaders } from '../answers/send-result.ts'
import { type ExplanationSources, withDetails } from './check-explanation.ts'
import { type CheckContext, checkContext, toCheckInput, toRuleChecks } from './check-input.ts'
import {
  JointAnswerBody,
  type KeysBody,
  RejectionBody,
  type SingleCheck,
  WAIT_HEADER,
} from './check-schema.ts'
import { asksToWait } from './held-requests.ts'

/** Answers `{"checks":[...]}`, or many keys of one rule. The response has no rate limit headers. */
export async function answerBatch(
  sources: ExplanationSources,
  body: KeysBody | { readonly checks: readonly SingleCheck[] },
  headers: IncomingHttpHeaders,
  reply: FastifyReply,
): Promise<void> {
  const context = checkContext(headers)
  if (asksToWait(headers))
    sendProblem(reply, fieldErrorsProblem('invalid_request', [BATCH_CANNOT_WAIT], 1))
  else if ('keys' in body) await sendKeyAnswers(sources.checks, reply, body, context)
  else {
    const inputs = body.checks.map((check) => toCheckInput(check, context))
    const results = await atEndOfTurn(sources.checks.checkAll(inputs))
    const detailed = results.map((result, index) =>
      withDetails(sources, body.checks[index], result),
    )
    sendBatch(reply, detailed)
  }
}

/** The first checks of a batch would have their turn, but get their answers only with the last. */
const BATCH_CANNOT_WAIT: FieldError = {
  in: 'header',
  pointer: `/${WAIT_HEADER}`,
  detail:
    'a batch cannot wait: send each check in its own request, or use "all" for one verdict over several rules',
}

/** Answers all keys or none, because the columns have no place for an error. */
async function sendKeyAnswers(
  checks: Checks,
  reply: FastifyReply,
  body: KeysBody,
  context: CheckContext,
): Promise<void> {
  const results = await atEndOfTurn(checks.checkAllOrNone(toRuleChecks(body, context)))
  if ('type' in results) sendRejectedBatch(reply, results)
  else reply.type(JSON_MEDIA_TYPE).send(`{"answers":${columnsJson(results)}}`)
}

// Constants, because a reply caches the serialiser of a schema by the identity of the schema.
const ANSWER_SCHEMA = { ...JointAnswerBody }
const REJECTED_SCHEMA = { ...RejectionBody }
const JSON_MEDIA_TYPE = 'application/json; charset=utf-8'

function sendBatch(reply: FastifyReply, results: readonly RuleCheckResult[]): void {
  const answers = answersJson(results, {
    answer: reply.compileSerializationSchema(ANSWER_SCHEMA) as Serialiser,
    rejected: reply.compileSerializationSchema(REJECTED_SCHEMA) as Serialiser,
  })
  reply.type(JSON_MEDIA_TYPE).send(`{"answers":${answers}}`)
}

function sendRejectedBatch(reply: FastifyReply, batch: RejectedBatch): void {
  const headers = rejectionHeaders(batch.rejections[0].rejection)
  sendProblem(reply.headers(headers), rejectedBatchProblem(batch))
}

/** Says why no key of the batch was counted. */
export function rejectedBatchProblem({ rejections }: RejectedBatch): Problem {
  const { code, detail } = rejections[0].rejection
  if (code === 'overloaded') return problem(code, detail)
  const listed = rejections.slice(0, FIELD_ERRORS_MAX).map(toFieldError)
  return fieldErrorsProblem(code, listed, rejections.length)
}

function toFieldError({ index, rejection }: IndexedRejection): FieldError {
  const key = `/keys/${index}`
  const { code, detail } = rejection
  switch (code) {
    case 'limits_not_accepted':
    case 'invalid_limits':
    case 'too_many_limits':
      return { in: 'body', pointer: '/limits', detail }
    case 'unknown_rule':
    case 'rule_not_loaded':
    case 'overloaded':
      return { in: 'body', pointer: '/rule', detail }
    case 'invalid_wait':
    case 'invalid_steps':
    case 'invalid_cost':
      // The limits of this key may differ from the limits of the rule.
      return { in: 'body', pointer: '/cost', detail: `${detail} (for ${key})` }
    case 'invalid_billing_day':
      return { in: 'body', pointer: '/descriptors', detail }
    case 'invalid_key':
      return { in: 'body', pointer: key, detail }
    default:
      return code satisfies never
  }
}
