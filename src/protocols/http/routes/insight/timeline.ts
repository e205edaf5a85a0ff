import type { FastifyInstance } from 'fastify'
import { Type } from 'typebox'
import type { EventList } from '../../../../insight/cluster-timeline.ts'
import { addRoute } from '../../add-route.ts'
import type { AdminServerDependencies } from '../../admin-dependencies.ts'
import { strictObject } from '../shared-schemas.ts'
import { parseStoredTime, storedTime } from './query-values.ts'

const COUNT = 50
const SINCE = '30d'
export const EVENTS_MAX = 500

const TimelineQuery = strictObject({
  limit: Type.Optional(
    Type.String({
      pattern: '^([1-9]\\d?|[1-4]\\d\\d|500)$',
      description: `the latest events, from 1 to ${EVENTS_MAX}; default ${COUNT}`,
    }),
  ),
  since: storedTime(SINCE),
})

const TimelineBody = Type.Unsafe<EventList>(
  Type.Object({
    events: Type.Array(
      Type.Object({
        time: Type.String({ description: 'in UTC' }),
        type: Type.String({ description: 'such as failed, running, limits, refused' }),
        text: Type.String({ description: 'what has happened' }),
        seenBy: Type.Optional(
          Type.String({ description: 'of a failure: the node that has seen it first' }),
        ),
      }),
      { description: 'the earliest comes first' },
    ),
    missing: Type.Array(Type.String(), {
      description: 'the nodes that have not answered; what only they have seen lately is missing',
    }),
  }),
)

/** What has happened in the cluster. */
export function addTimelineRoute(
  app: FastifyInstance,
  { timeline, keyInsight }: AdminServerDependencies,
): void {
  addRoute(app, 'GET', '/api/v1/events', {
    summary: 'List what has happened in the cluster in the last 30 days',
    querystring: TimelineQuery,
    response: { 200: TimelineBody },
    handler: async ({ query: { limit = `${COUNT}`, since = SINCE } }, reply) => {
      const { events, missing } = await timeline.list(Number(limit), parseStoredTime(since))
      return reply.send({ events: await keyInsight.withKeyTexts(events), missing })
    },
  })
}
