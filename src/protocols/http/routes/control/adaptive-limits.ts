import type { FastifyInstance } from 'fastify'
import { Type } from 'typebox'
import type { AdaptiveLimits } from '../../../../control/adaptive/adaptive-limits.ts'
import {
  GROUP_COUNT_MAX,
  type LoadReport,
  REQUEST_GROUPS_MAX,
} from '../../../../control/adaptive/controller/load-totals.ts'
import { DURATION_PATTERN, parseDuration, UNIT_MS } from '../../../../rules/values/duration.ts'
import { type Problem, problem } from '../../../server/problem.ts'
import { addRoute } from '../../add-route.ts'
import type { AdminServerDependencies } from '../../admin-dependencies.ts'
import { addJsonParser } from '../../body/json-parser.ts'
import { sendProblem } from '../../errors/send-problem.ts'
import { sendRejection } from '../answers/send-result.ts'
import { optionalText, strictObject } from '../shared-schemas.ts'

const Rule = Type.String({ description: 'the name of a rule' })
const count = (description: string) => {
  return Type.Optional(Type.Integer({ minimum: 0, maximum: GROUP_COUNT_MAX, description }))
}

const RequestGroup = strictObject({
  latencyMs: Type.Number({ minimum: 0, description: 'how long each request took' }),
  count: count('the number of requests; default 1'),
  errors: count('how many of them failed; default 0'),
})
export const ReportBody = strictObject({
  rule: Rule,
  requests: Type.Array(RequestGroup, { maxItems: REQUEST_GROUPS_MAX }),
})

/** Passes on a report that fits `ReportBody`, or returns what is wrong with it. */
export function acceptReport(
  adaptiveLimits: Pick<AdaptiveLimits, 'report'>,
  report: LoadReport,
): Problem | undefined {
  const wrong = report.requests.findIndex(({ count = 1, errors = 0 }) => errors > count)
  if (wrong >= 0) {
    const detail = `requests[${wrong}]: errors is above count: count includes the failed requests`
    return problem('invalid_request', detail)
  }
  const rejection = adaptiveLimits.report(report)
  return rejection && problem(rejection.code, rejection.detail)
}

/** `POST /v1/report`, for applications. */
export function addReportRoute(
  app: FastifyInstance,
  adaptiveLimits: Pick<AdaptiveLimits, 'report'>,
): void {
  addJsonParser(app)
  addRoute(app, 'POST', '/v1/report', {
    summary: 'Report latency and errors for adaptive limits',
    body: ReportBody,
    handler: ({ body }, reply) => {
      const mistake = acceptReport(adaptiveLimits, body)
      if (mistake === undefined) reply.code(204).send()
      else sendProblem(reply, mistake)
    },
  })
}

const PATH = '/api/v1/adaptive-limits'
const HOLD = '1h'
/** An order lasts a day at most, because answers show its end as a time of day without a date. */
const HOLD_MS_MAX = UNIT_MS.d

const OrderBody = strictObject({
  rule: Rule,
  order: Type.Enum(['freeze', 'end', 'resume'], {
    type: 'string',
    description: 'freeze: the percent stays. end: the full limits apply. resume: they adapt again',
  }),
  for: Type.Optional(
    Type.String({
      pattern: DURATION_PATTERN,
      description: `how long, such as 30m; at most 1d, default ${HOLD}`,
    }),
  ),
})
const ListBody = Type.Object({
  rules: Type.Array(
    Type.Object({
      rule: Type.String(),
      percent: Type.Integer({ description: 'how much of the limits applies' }),
      wantedPercent: Type.Integer({ description: 'the same, also in shadow mode' }),
      text: optionalText('since when, and why'),
    }),
  ),
  missing: Type.Optional(
    Type.Array(Type.String(), { description: 'the nodes that have not confirmed the order' }),
  ),
})

/** Adaptive limits, for operators. */
export function addAdaptiveLimitRoutes(
  app: FastifyInstance,
  { adaptiveLimits }: AdminServerDependencies,
): void {
  addJsonParser(app)
  const response = { 200: ListBody }
  addRoute(app, 'GET', PATH, {
    summary: 'List the adaptive limits',
    response,
    handler: () => ({ rules: [...adaptiveLimits.list()] }),
  })
  addRoute(app, 'POST', PATH, {
    summary: 'Freeze, end or resume an adaptive limit',
    body: OrderBody,
    response,
    handler: async ({ body: { rule, order, for: duration = HOLD } }, reply) => {
      const forMs = parseDuration(duration) ?? Number.POSITIVE_INFINITY
      if (forMs > HOLD_MS_MAX) {
        const detail =
          'for: an order lasts at most 1d: to end it for good, remove adapt from the rule'
        return sendProblem(reply, problem('invalid_request', detail))
      }
      const type = order === 'freeze' ? 'frozen' : 'ended'
      const missing = await adaptiveLimits.hold(rule, type, order === 'resume' ? 0 : forMs)
      if (missing === undefined)
        return sendRejection(reply, adaptiveLimits.unknownRuleRejection(rule))
      const rules = adaptiveLimits.list().filter((one) => one.rule === rule)
      return reply.send({ rules, missing: [...missing] })
    },
  })
}
