import type { FastifyPluginCallbackTypebox } from '@fastify/type-provider-typebox'
import { Type } from 'typebox'
import type { ClusterTimeline, EventList } from '../../runtime/timeline/cluster-timeline.ts'
import { sendProblem } from '../errors/send-problem.ts'
import { parseStoredTime, storedTime, WRONG_STORED_TIME } from './stored-time.ts'
import { summary } from './summary.ts'

const COUNT = 50
const SINCE = '30d'
export const EVENTS_MAX = 500

const TimelineQuery = Type.Object(
  {
    limit: Type.Optional(
      Type.String({
        pattern: '^([1-9]\\d?|[1-4]\\d\\d|500)$',
        description: `the latest events, from 1 to ${EVENTS_MAX}; default ${COUNT}`,
      }),
    ),
    since: storedTime(SINCE),
  },
  { additionalProperties: false },
)

const TimelineBody = Type.Unsafe<EventList>(
  Type.Object({
    events: Type.Array(
      Type.Object({
        time: Type.String({ description: 'in UTC' }),
        type: Type.String({ description: 'such as failed, running, limits, refused' }),
        text: Type.String({ description: 'what has happened' }),
      }),
      { description: 'the earliest comes first' },
    ),
    missing: Type.Array(Type.String(), {
      description: 'the nodes that have not answered; what only they have seen lately is missing',
    }),
  }),
)

/** What has happened in the cluster. */
export const timelineRoute: FastifyPluginCallbackTypebox<{
  readonly timeline: Pick<ClusterTimeline, 'list'>
}> = (app, { timeline }, done) => {
  app.route({
    method: ['GET', 'HEAD'],
    url: '/api/v1/events',
    schema: {
      ...summary('List what has happened in the cluster in the last 30 days'),
      querystring: TimelineQuery,
      response: { 200: TimelineBody },
    },
    handler: async ({ query: { limit = `${COUNT}`, since = SINCE } }, reply) => {
      const forMs = parseStoredTime(since)
      if (forMs === undefined) return sendProblem(reply, WRONG_STORED_TIME)
      return reply.send(await timeline.list(Number(limit), forMs))
    },
  })
  done()
}
