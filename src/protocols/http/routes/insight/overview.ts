import type { FastifyInstance } from 'fastify'
import { Type } from 'typebox'
import { absentMembers, runDoctorChecks } from '../../../../insight/health/doctor-checks.ts'
import type { Overview, OverviewMember } from '../../../../insight/overview/cluster-overview.ts'
import type { DoctorResult } from '../../../../runtime/status/doctor-result.ts'
import { RECENT_SECONDS_MAX } from '../../../../telemetry/metrics/recent-answers.ts'
import type { MissingMember } from '../../../../telemetry/timeline/timeline.ts'
import { addRoute } from '../../add-route.ts'
import type { AdminServerDependencies } from '../../admin-dependencies.ts'
import { isReadOnly } from '../../auth/bearer-auth.ts'
import { strictObject } from '../shared-schemas.ts'

/** Enough for a client that asks every second, and is late at times. */
const SECONDS = 5

const OverviewQuery = strictObject({
  seconds: Type.Optional(
    Type.String({
      pattern: '^[1-9]\\d{0,2}$',
      description: `how many of the last seconds are shown, at most ${RECENT_SECONDS_MAX - 1}; default ${SECONDS}`,
    }),
  ),
})

const perSecond = (description: string) => Type.Array(Type.Number(), { description })
const Recent = Type.Object({
  lastSecond: Type.Integer({ description: 'the last of the seconds below, counted since 1970' }),
  answers: perSecond('the checks that the node has answered'),
  refused: perSecond('those that were refused'),
  degraded: perSecond('those that a fallback decided, because the owner could not be reached'),
  partitioned: perSecond('those decided while members that may be alive could not be reached'),
  overshootBound: perSecond('the largest bound of the overshoot, in tokens'),
  overshootRule: Type.Optional(
    Type.Array(Type.String(), { description: 'the rule of that bound; empty if the bound is 0' }),
  ),
  bounded: Type.Optional(perSecond('the answers within the overshoot of their rule')),
  atOnce: Type.Optional(perSecond('the bounded answers that have waited for no other node')),
})
const Report = Type.Object({
  lagMs: Type.Number({ description: 'the largest delay of a tick in the last seconds' }),
  partition: Type.Object({ reached: Type.Integer(), members: Type.Integer() }),
  admin: Type.Union([Type.String(), Type.Null()], {
    description: 'where its admin server listens',
  }),
  recent: Recent,
})
const Member = Type.Object({
  id: Type.String(),
  name: Type.String(),
  state: Type.String(),
  incarnation: Type.Integer(),
  self: Type.Boolean(),
  linked: Type.Boolean(),
  heardMsAgo: Type.Union([Type.Number(), Type.Null()]),
  release: Type.Optional(Type.Union([Type.String(), Type.Null()])),
  protocolVersion: Type.Optional(Type.Union([Type.Integer(), Type.Null()])),
  region: Type.Optional(Type.String()),
  zone: Type.Optional(Type.String()),
  capacity: Type.Optional(Type.Integer({ description: 'absent if it is 1' })),
  share: Type.Number({ description: 'the fraction of all keys that it owns' }),
  report: Type.Union([Report, Type.Null()], { description: 'null if it has not answered' }),
})
/** What the live page shows. */
export interface OverviewAnswer extends Overview {
  readonly problems: readonly DoctorResult[]
  readonly readOnly: boolean
}

const OverviewBody = Type.Unsafe<OverviewAnswer>(
  Type.Object({
    node: Type.String(),
    members: Type.Array(Member),
    ring: Type.Array(Type.Integer(), {
      description: 'the owner of each of 360 equal sectors of the ring, as an index into `members`',
    }),
    rules: Type.Array(Type.String()),
    joinProblems: Type.Array(Type.Object({ address: Type.String(), detail: Type.String() }), {
      description: 'why this node has found no other one; empty if it has, or has no seeds',
    }),
    problems: Type.Array(
      Type.Object({
        check: Type.String(),
        result: Type.Enum(['warn', 'fail'], { type: 'string' }),
        detail: Type.String(),
        mend: Type.String({ description: 'how to fix it' }),
      }),
      { description: 'the checks of weir doctor that have not passed' },
    ),
    readOnly: Type.Boolean({ description: 'whether the token only allows to read' }),
  }),
)

/** The state of the whole cluster, for the live page. */
export function addOverviewRoute(
  app: FastifyInstance,
  { overview }: AdminServerDependencies,
): void {
  addRoute(app, 'GET', '/api/v1/overview', {
    summary: 'Show the whole cluster: members, ring, and the answers of the last seconds',
    querystring: OverviewQuery,
    response: { 200: OverviewBody },
    handler: async (request, reply) => {
      const { seconds = SECONDS } = request.query
      const [read, status] = await Promise.all([
        overview.read(Number(seconds)),
        overview.health.status(),
      ])
      const problems = runDoctorChecks(status).filter(({ result }) => result !== 'pass')
      const members = [...read.members, ...absentMembers(status).map(failedMember)]
      return reply.send({ ...read, members, problems, readOnly: isReadOnly(request) })
    },
  })
}

/** A member that the membership no longer has. */
function failedMember({ id, name }: MissingMember): OverviewMember {
  const unknown = { incarnation: 0, self: false, linked: false, heardMsAgo: null }
  return { id, name, state: 'dead', ...unknown, share: 0, report: null }
}
