import type { FastifyInstance } from 'fastify'
import { Type } from 'typebox'
import { NODE_ID_BYTES_MAX } from '../../../../../cluster/wire/resource-limits.ts'
import { problem } from '../../../server/problem.ts'
import { addRoute } from '../../add-route.ts'
import type { AdminServerDependencies } from '../../admin-dependencies.ts'
import { addJsonParser } from '../../body/json-parser.ts'
import { sendProblem } from '../../errors/send-problem.ts'
import { strictObject } from '../shared-schemas.ts'

/** A DNS name has at most 253 characters. The rest is for the other parts of the address. */
const ADDRESS_LENGTH_MAX = 350

const ForgetBody = strictObject({
  node: Type.String({
    minLength: 1,
    maxLength: NODE_ID_BYTES_MAX,
    description: 'the name or the id of a member',
  }),
})
const ForgottenBody = Type.Object({ node: Type.String(), id: Type.String() })

const JoinBody = strictObject({
  address: Type.String({
    minLength: 1,
    maxLength: ADDRESS_LENGTH_MAX,
    description: 'the address of a member, as in the option seeds',
  }),
})
const JoinedBody = Type.Object({ address: Type.String() })

/** Commands of an operator to the cluster. */
export function addClusterAdminRoutes(
  app: FastifyInstance,
  { clusterAdmin, overview }: AdminServerDependencies,
): void {
  addJsonParser(app)

  addRoute(app, 'POST', '/api/v1/cluster/forget', {
    summary: 'Forget a member that has left for good',
    body: ForgetBody,
    response: { 200: ForgottenBody },
    handler: async ({ body }, reply) => {
      const result = await overview.health.forget(body.node)
      if (result.type === 'refused') return sendProblem(reply, problem(result.code, result.detail))
      return reply.send({ node: result.name, id: result.id })
    },
  })

  addRoute(app, 'POST', '/api/v1/cluster/join', {
    summary: 'Join members at another address',
    body: JoinBody,
    response: { 200: JoinedBody },
    handler: async ({ body }, reply) => {
      const result = clusterAdmin.join(body.address)
      if (result.type === 'refused') return sendProblem(reply, problem(result.code, result.detail))
      return reply.send({ address: result.address })
    },
  })
}
