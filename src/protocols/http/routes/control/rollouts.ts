import type { FastifyInstance, FastifyReply } from 'fastify'
import { Type } from 'typebox'
import { RolloutEditor, rolloutNotFound } from '../../../../control/rollouts/rollout-editor.ts'
import type { RolloutView } from '../../../../control/rollouts/rollout-view.ts'
import { problem } from '../../../server/problem.ts'
import { addRoute } from '../../add-route.ts'
import type { AdminServerDependencies } from '../../admin-dependencies.ts'
import { addJsonParser } from '../../body/json-parser.ts'
import { sendProblem } from '../../errors/send-problem.ts'
import { NoQuery, optionalText, strictObject } from '../shared-schemas.ts'
import { acceptedEdit, editOptions } from './edit-request.ts'
import { ABOUT_CHANGE, IdParams, ImportQuery, REPLICATION, WARNINGS } from './limit-schema.ts'

const PATH = '/api/v1/rollouts'

const EndQuery = strictObject(ABOUT_CHANGE)

/** The limits are validated like those of a rules file. */
const RolloutBody = Type.Unsafe<object>({
  type: 'object',
  description: 'new limits of a rule or a tier',
  properties: {
    rule: { description: 'the rule whose limits change' },
    tier: { description: 'the tier whose limits change, instead of a rule' },
    limits: { description: 'such as [{"rate":"5000/m","burst":500}], or "unlimited"' },
    observe: {
      description: 'how long both groups of keys are compared, from 1s to 30d; default 30m',
    },
    reason: { description: 'why they change, for the history' },
  },
})

const count = (description: string) => Type.Integer({ description })
const group = (description: string) =>
  Type.Object(
    {
      checks: count('the checks of these keys on all nodes'),
      refused: count('those that a limit refused'),
      failed: count('those that the owner of the key did not decide in time'),
      slow: count('those that took longer than 10 ms'),
    },
    { description },
  )

const RolloutSchema = Type.Unsafe<RolloutView>(
  Type.Object({
    id: Type.String({ description: 'the same for all rollouts of a rule or tier' }),
    rule: Type.Optional(Type.String()),
    tier: Type.Optional(Type.String()),
    limits: Type.Unknown({ description: 'the new limits' }),
    state: Type.Enum(['running', 'promoted', 'reverted', 'aborted'], { type: 'string' }),
    why: optionalText('why it has ended'),
    author: Type.String(),
    reason: Type.String(),
    started: Type.String({ description: 'in UTC' }),
    ends: Type.String({ description: 'when the observation ends, or the rollout has ended' }),
    share: Type.Number({ description: 'the share of the keys that have the new limits first' }),
    canaries: group('the keys with the new limits'),
    others: group('the keys that they are compared with'),
  }),
)
const ListBody = Type.Object({ rollouts: Type.Array(RolloutSchema) })
const EditedBody = Type.Object({
  rollout: Type.Optional(RolloutSchema),
  changes: Type.Array(Type.String(), { description: 'what the new limits change for clients' }),
  ...WARNINGS,
  ...REPLICATION,
})

/** The rollouts of limits that first apply to some keys. */
export function addRolloutRoutes(
  app: FastifyInstance,
  { limits, rollouts }: AdminServerDependencies,
): void {
  const editor = new RolloutEditor(limits, rollouts)
  addJsonParser(app)

  addRoute(app, 'GET', PATH, {
    summary: 'List the last rollout of each rule and tier',
    querystring: NoQuery,
    response: { 200: ListBody },
    handler: (_request, reply) => {
      reply.send({ rollouts: editor.list() })
    },
  })

  addRoute(app, 'POST', PATH, {
    summary: 'Change the limits of a rule or tier for some keys first',
    querystring: ImportQuery,
    body: RolloutBody,
    response: { 200: EditedBody, 201: EditedBody, 202: EditedBody },
    handler: async (request, reply) => {
      const options = editOptions(request)
      if (!options.isDryRun) reply.code(201)
      return sendEdited(reply, editor.start(request.body, options))
    },
  })

  addRoute(app, 'GET', `${PATH}/:id`, {
    summary: 'Show a rollout with the checks of both groups',
    params: IdParams,
    querystring: NoQuery,
    response: { 200: RolloutSchema },
    handler: ({ params: { id } }, reply) => {
      const rollout = editor.get(id)
      if (rollout !== undefined) reply.send(rollout)
      else sendProblem(reply, problem('rollout_not_found', rolloutNotFound(id).detail))
    },
  })

  for (const [action, text] of [
    ['promote', 'Apply the new limits to all keys now'],
    ['abort', 'End a rollout: the former limits apply to all keys again'],
  ] as const) {
    addRoute(app, 'POST', `${PATH}/:id/${action}`, {
      summary: text,
      params: IdParams,
      querystring: EndQuery,
      response: { 200: EditedBody, 202: EditedBody },
      handler: async (request, reply) =>
        sendEdited(reply, editor[action](request.params.id, editOptions(request))),
    })
  }
}

async function sendEdited(
  reply: FastifyReply,
  edit: ReturnType<RolloutEditor['start']>,
): Promise<FastifyReply> {
  const result = await acceptedEdit(reply, edit)
  if (result === undefined) return reply
  const { rollout, changes, warnings, acknowledgement } = result
  if (rollout === undefined || acknowledgement === undefined)
    return reply.send({ changes, warnings })
  const { missing, isReplicated } = acknowledgement
  // 202: the change applies, but no other node has it yet, so it would be lost with this node.
  if (!isReplicated) reply.code(202)
  return reply.send({ rollout, changes, warnings, missing, replicated: isReplicated })
}
