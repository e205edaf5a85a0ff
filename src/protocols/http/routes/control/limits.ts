import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { LimitEditor, notFound } from '../../../../control/managed/limit-editor.ts'
import {
  historyStart,
  listChanges,
  listLimits,
} from '../../../../control/managed/views/limit-list.ts'
import type { LimitView } from '../../../../control/managed/views/limit-view.ts'
import { findImpact } from '../../../../insight/keys/top/limit-impact.ts'
import { problem } from '../../../server/problem.ts'
import { addRoute } from '../../add-route.ts'
import type { AdminServerDependencies } from '../../admin-dependencies.ts'
import { addJsonParser } from '../../body/json-parser.ts'
import { sendProblem } from '../../errors/send-problem.ts'
import { failedPrecondition } from '../../preconditions.ts'
import { assertKnownRule } from '../insight/query-values.ts'
import { editOptions, sendEdited } from './edit-request.ts'
import {
  EditedBody,
  EditQuery,
  HistoryBody,
  HistoryQuery,
  IdParams,
  LimitBody,
  ListBody,
  ListQuery,
  pageLength,
  StoredLimit,
} from './limit-schema.ts'

const PATH = '/api/v1/rate-limits'
const EDITED = { 200: EditedBody, 201: EditedBody, 202: EditedBody }

/** The limits that operators set at run time. */
export function addLimitRoutes(
  app: FastifyInstance,
  { limits, keyInsight }: AdminServerDependencies,
): void {
  const editor = new LimitEditor(limits)
  addJsonParser(app)

  addRoute(app, 'GET', PATH, {
    summary: 'List the limits that are set at run time',
    querystring: ListQuery,
    response: { 200: ListBody },
    handler: ({ query }, reply) => {
      const page = listLimits(limits, editor, { ...query, limit: pageLength(query.limit) })
      const isEmpty = query.origin === 'all' && page.limits.length === 0
      if (isEmpty) assertKnownRule(limits.book, query.rule)
      reply.send({ ...page, persistent: limits.store.isPersistent })
    },
  })

  addRoute(app, 'POST', PATH, {
    summary: 'Set the limits of a key, a rule or a tier',
    querystring: EditQuery,
    body: LimitBody,
    response: EDITED,
    handler: async (request, reply) => {
      const { body } = request
      const options = editOptions(request)
      const impact = options.isDryRun ? await findImpact(body, limits, keyInsight.top) : undefined
      return sendEdited(reply, editor.set(body, options), impact)
    },
  })

  addRoute(app, 'GET', `${PATH}/:id`, {
    summary: 'Show limits that are set at run time',
    params: IdParams,
    response: { 200: StoredLimit },
    handler: (request, reply) => {
      const { id } = request.params
      const limit = editor.get(id)
      if (limit !== undefined) sendLimit(request, reply, limit)
      else sendProblem(reply, problem('limit_not_found', notFound(id).detail))
    },
  })

  addRoute(app, 'PUT', `${PATH}/:id`, {
    summary: 'Replace limits',
    params: IdParams,
    querystring: EditQuery,
    body: LimitBody,
    response: EDITED,
    handler: async (request, reply) =>
      sendEdited(reply, editor.set(request.body, editOptions(request), request.params.id)),
  })

  addRoute(app, 'DELETE', `${PATH}/:id`, {
    summary:
      'End a block or remove limits: those in `afterwards`, or else of the rules file, apply again',
    params: IdParams,
    querystring: EditQuery,
    response: EDITED,
    handler: async (request, reply) =>
      sendEdited(reply, editor.remove(request.params.id, editOptions(request))),
  })
}

/** Who has changed limits, and the undoing of changes. */
export function addLimitHistoryRoutes(
  app: FastifyInstance,
  { limits }: AdminServerDependencies,
): void {
  const editor = new LimitEditor(limits)
  const history = (limit: string | undefined, id?: string) => ({
    changes: listChanges(limits, pageLength(limit), id),
    completeSince: new Date(historyStart(limits, id)).toISOString(),
  })

  addRoute(app, 'GET', '/api/v1/rate-limits/history', {
    summary: 'Show the latest changes of limits',
    querystring: HistoryQuery,
    response: { 200: HistoryBody },
    handler: ({ query }, reply) => {
      reply.send(history(query.limit))
    },
  })

  addRoute(app, 'GET', '/api/v1/rate-limits/:id/history', {
    summary: 'Show all changes of these limits',
    params: IdParams,
    querystring: HistoryQuery,
    response: { 200: HistoryBody },
    handler: ({ params, query }, reply) => {
      reply.send(history(query.limit, params.id))
    },
  })

  addRoute(app, 'POST', '/api/v1/rate-limits/:id/undo', {
    summary: 'Undo the last change of these limits',
    params: IdParams,
    querystring: EditQuery,
    response: EDITED,
    handler: async (request, reply) =>
      sendEdited(reply, editor.undo(request.params.id, editOptions(request))),
  })
}

/** Sends limits, if the client does not have them yet. */
function sendLimit(request: FastifyRequest, reply: FastifyReply, limit: LimitView): FastifyReply {
  const { version, problem: withoutEffect } = limit
  reply.header('etag', `"${version}"`)
  const status = failedPrecondition(request, version)
  if (status === 412)
    return sendProblem(reply, problem('limit_changed', `the version is ${version}`))
  // Never cached: the reason why limits have no effect can change while their version stays the
  // same.
  if (withoutEffect !== undefined) return reply.header('cache-control', 'no-store').send(limit)
  return status === 304 ? reply.code(status).send() : reply.send(limit)
}
