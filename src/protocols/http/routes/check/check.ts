import { SerializerSelector } from '@fastify/fast-json-stringify-compiler'
import type { FastifyInstance, FastifyReply, FastifySerializerCompiler } from 'fastify'
import type { KeyAllotments } from '../../../../insight/allotments/key-allotments.ts'
import {
  type Explanation,
  explain,
  type RuleExplanation,
} from '../../../../insight/keys/explanation.ts'
import type { KeyRefusals } from '../../../../insight/keys/refusals/key-refusals.ts'
import { findLimitsOfKey, type LimitsOfKey } from '../../../../insight/keys/tiers-of-key.ts'
import type { RuleAnswer, RuleCheckResult } from '../../../../rules/evaluation/rule-answer.ts'
import type { Checks, IndexedRejection, RejectedBatch } from '../../../../runtime/checks/checks.ts'
import type { Status } from '../../../../runtime/status/status.ts'
import { FIELD_ERRORS_MAX } from '../../../server/resource-limits.ts'
import { addRoute } from '../../add-route.ts'
import { addJsonParser } from '../../body/json-parser.ts'
import { CHECK_ID_HEADER, USE_IDS_HEADER } from '../../check-id.ts'
import { validatorOf } from '../../client-validators.ts'
import { atEndOfTurn } from '../../end-of-turn.ts'
import { type FieldError, fieldErrorsProblem } from '../../errors/field-error.ts'
import { sendProblem } from '../../errors/send-problem.ts'
import type { RateLimitHeaders } from '../../rate-limit-headers.ts'
import { STREAM_HEADER, STREAM_PROTOCOL } from '../../stream/protocol.ts'
import { answersJson, columnsJson, type Serialiser } from '../answers/answers-json.ts'
import { sendRejection } from '../answers/send-result.ts'
import {
  type CheckContext,
  checkContext,
  toCheckInput,
  toRuleCheck,
  toRuleChecks,
  withSteps,
} from './check-input.ts'
import {
  AnyCheckBody,
  CheckHeaders,
  JointAnswerBody,
  type KeysBody,
  RejectionBody,
  type SingleCheck,
  WAIT_HEADER,
} from './check-schema.ts'
import { asksToWait, type HeldRequests } from './held-requests.ts'
import { isFromProxy, type RecentChecks } from './recent-checks.ts'

export interface CheckRouteOptions {
  readonly status: Pick<Status, 'book' | 'cluster' | 'inspect'>
  readonly checks: Checks
  readonly headers: RateLimitHeaders
  readonly heldRequests: HeldRequests
  readonly recentChecks: RecentChecks
  readonly streams: { readonly isOffered: boolean }
  readonly keyRefusals: Pick<KeyRefusals, 'find'> | undefined
  readonly keyAllotments: Pick<KeyAllotments, 'find'> | undefined
}

/**
 * `POST /v1/check`: one check, which can have several steps `{"all":[...]}`; a batch
 * `{"checks":[...]}`; or many keys of one rule `{"rule":...,"keys":[...]}`.
 *
 * A denied check is a 200, like an allowed one. Clients retry or throw on 429, and a denial must
 * not look like a failure of the limiter. Responses with several answers have no rate limit
 * headers.
 */
export function addCheckRoute(app: FastifyInstance, options: CheckRouteOptions): void {
  const { status, checks, headers, heldRequests, recentChecks } = options
  addJsonParser(app)

  addRoute(app, 'POST', '/v1/check', {
    summary:
      'Check one key, several rules with one verdict, the facts of a request, a batch of checks, or many keys of one rule',
    headers: CheckHeaders,
    body: AnyCheckBody,
    response: { 200: JointAnswerBody },
    validatorCompiler: ({ httpPart }) => validatorOf(httpPart as 'body' | 'headers'),
    // Compiled at the start. On a full machine, the first checks would wait for a second otherwise.
    serializerCompiler: SerializerSelector()({}) as FastifySerializerCompiler<unknown>,
    handler: async ({ headers, body }, reply) => {
      if (asksToWait(headers) && ('keys' in body || 'checks' in body)) {
        sendProblem(reply, fieldErrorsProblem('invalid_request', [BATCH_CANNOT_WAIT], 1))
        return
      }
      if ('keys' in body) {
        await sendKeyAnswers(reply, body, checkContext(headers))
        return
      }
      if ('checks' in body) {
        const context = checkContext(headers)
        const { checks: inputs } = body
        const results = await atEndOfTurn(
          checks.checkAll(inputs.map((input) => toCheckInput(input, context))),
        )
        const explained = results.map((result, index) => withDetails(inputs[index], result))
        sendBatch(reply, explained)
        return
      }
      if (headers[STREAM_HEADER] === STREAM_PROTOCOL && options.streams.isOffered) {
        reply.header(STREAM_HEADER, STREAM_PROTOCOL)
      }
      if (isFromProxy(headers)) reply.header(USE_IDS_HEADER, 'true')
      const isQuestion = body.explain === true && hasNoCost(body)
      const found =
        isQuestion && 'rule' in body ? await findLimitsOfKey(options, toRuleCheck(body)) : undefined
      const check = (signal?: AbortSignal) => {
        const asked = isQuestion ? { ...body, usage: true } : body
        const input = toCheckInput(asked, checkContext(headers, signal))
        if (found === undefined || !('rule' in input)) return checks.check(input)
        const completed = { ...input, tier: found.tier }
        const mayHaveOtherLimits = (found.noVerdict ?? found.limits) !== undefined
        return mayHaveOtherLimits
          ? checks.suppose(completed).then(refuseExcess)
          : checks.check(completed)
      }
      const waits = asksToWait(headers) && Boolean(body.maxWaitMs)
      const result = await (waits
        ? heldRequests.hold(reply.raw, check)
        : atEndOfTurn(recentChecks.once(headers[CHECK_ID_HEADER], check)))
      const explained = withDetails(body, result)
      // The reports come from other nodes. Only a check without cost, which is a mere question,
      // waits for them; a real check must not be delayed.
      if (isQuestion) await addReports(explained, options, found)
      sendAnswer(reply, explained)
    },
  })

  /** Adds the steps of a joint check, and the explanation if the check asks for one. */
  function withDetails(body: SingleCheck | undefined, result: RuleCheckResult): RuleCheckResult {
    if (body === undefined || result.type === 'rejected') return result
    const answer = 'all' in body ? withSteps(result) : result
    if (body.explain !== true) return answer
    return { ...answer, explain: explain(status, toCheckInput(body), answer) } as RuleCheckResult
  }

  /** Answers all keys or none, because the columns have no place for an error. */
  async function sendKeyAnswers(
    reply: FastifyReply,
    body: KeysBody,
    context: CheckContext,
  ): Promise<void> {
    const results = await atEndOfTurn(checks.checkAllOrNone(toRuleChecks(body, context)))
    if ('type' in results) sendRejectedBatch(reply, results)
    else reply.type(JSON_MEDIA_TYPE).send(`{"answers":${columnsJson(results)}}`)
  }

  function sendAnswer(reply: FastifyReply, result: RuleCheckResult): void {
    if (result.type === 'answer') reply.headers(headers.headersFor(result)).send(result)
    else sendRejection(reply, result)
  }
}

/** The first checks of a batch would have their turn, but get their answers only with the last. */
const BATCH_CANNOT_WAIT: FieldError = {
  in: 'header',
  pointer: `/${WAIT_HEADER}`,
  detail:
    'a batch cannot wait: send each check in its own request, or use "all" for one verdict over several rules',
}

function hasNoCost(body: SingleCheck): boolean {
  return 'all' in body ? body.all.every(({ cost }) => cost === 0) : body.cost === 0
}

/** Adds to each explained rule how often it has refused the key, and who holds its allotments. */
async function addReports(
  explained: RuleCheckResult & { explain?: Explanation },
  { checks, keyRefusals, keyAllotments }: CheckRouteOptions,
  { tiers, limits, noVerdict }: LimitsOfKey = { tiers: [] },
): Promise<void> {
  if (explained.type === 'rejected') return
  const rules = explained.explain?.rules ?? []
  await Promise.all(
    rules.map(async (one, at) => {
      if (one.key === undefined) return
      const [refusals, allotments, cause] = await Promise.all([
        keyRefusals?.find(one.rule, one.key),
        keyAllotments?.find(one.hash),
        findCause(checks, explained.each?.[at] ?? explained, one.key),
      ])
      Object.assign(one, { refusals, parts: allotments }, cause, tiers.length > 0 && { tiers })
      Object.assign(one, { noVerdict, lastLimits: limits })
    }),
  )
}

/** A reading refuses nothing, but a check does if its key has used more than the limit. */
function refuseExcess(result: RuleCheckResult): RuleCheckResult {
  if (result.type === 'rejected' || !result.allowed) return result
  const { used = 0, limit, resetMs, matched } = result
  if (used <= limit || matched?.rule.mode === 'shadow') return result
  return { ...result, allowed: false, reason: 'over_limit', retryAfterMs: resetMs }
}

/** A check without cost is over the limit only if its key is blocked or owes tokens. */
async function findCause(
  checks: Checks,
  { rule, reason, retryAfterMs }: RuleAnswer,
  key: string,
): Promise<Pick<RuleExplanation, 'blockedForMs' | 'inDebtForMs'>> {
  if (reason !== 'over_limit') return {}
  const blockedForMs = await checks.blockedForMs(rule, key)
  if (blockedForMs === 0) return { inDebtForMs: retryAfterMs }
  const isDebtLonger = retryAfterMs > blockedForMs + BLOCK_QUESTION_MS_MAX
  return { blockedForMs, ...(isDebtLonger && { inDebtForMs: retryAfterMs }) }
}

/** The rest of a block shrinks by at most this between the check and the question about it. */
const BLOCK_QUESTION_MS_MAX = 1_000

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

/** Says why no key of the batch was counted. */
function sendRejectedBatch(reply: FastifyReply, { rejections }: RejectedBatch): FastifyReply {
  const { rejection } = rejections[0]
  if (rejection.code === 'overloaded') return sendRejection(reply, rejection)
  const listed = rejections.slice(0, FIELD_ERRORS_MAX).map(toFieldError)
  return sendProblem(reply, fieldErrorsProblem(rejection.code, listed, rejections.length))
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
