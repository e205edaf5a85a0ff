import { TYPED_RULES } from './typed-rules.ts'

/** Versions of TypeScript that compile programs with Weir, by their names in a project. */
export const COMPILERS = { oldest: 'typescript@5.7', newest: 'typescript@latest' }

/** File names, and the flags of the compiler. */
export const KINDS_OF_MODULE = [
  ['program.mts', '--module', 'nodenext'],
  ['program.cts', '--module', 'nodenext'],
  ['program.ts', '--module', 'esnext', '--moduleResolution', 'bundler'],
  ['program.ts', '--module', 'commonjs'],
] as const

/**
 * Uses the types of the library, the client and the middleware. In a linked folder, the compiler does
 * not know what the routes of the app can configure.
 */
export function typedProgram(isLinked = false): string {
  const request = isLinked ? 'request: FastifyRequest' : 'request'
  return `
import Fastify, { type FastifyReply, type FastifyRequest } from 'fastify'
import express from 'express'
import { createClient } from 'weir/client'
import { rateLimit as limitFetch } from 'weir/fetch'
import { rateLimit } from 'weir/fastify'
import { rateLimit as limitExpress } from 'weir/express'
${TYPED_RULES}
export async function main(): Promise<void> {
  const node: WeirNode = await createNode({ rules: [{ name: 'a', limits: [{ rate: '5/m' }] }] })
  const client = createClient({ url: 'http://127.0.0.1:8080', onFailure: 'open' })
  const app = Fastify()
  const onDenied = (_: FastifyRequest, reply: FastifyReply) => reply.send('denied')
  await app.register(rateLimit, { client, rule: 'a', key: (request) => request.ip })
  await app.register(rateLimit, { node, rule: 'a', key: (it: FastifyRequest) => it.ip, onDenied })
  app.get('/', { config: { weir: { key: (${request}) => request.ip } } }, async () => 'ok')
  express().use(limitExpress({ client, rule: 'a', key: (request) => request.ip ?? '' }))
  const answer = await node.check({ rule: 'a', key: 'alice' })
  if (answer.failure === undefined) console.log(answer.remaining)
  const { statusCode } = await node.app.inject('/livez')
  console.log(statusCode)

  const typed = await createNode({ rules: [{ name: 'api', limits: [{ rate: '5/m' }] }] })
  express().use(limitExpress({ node: typed, rule: 'api', key: (request) => request.get('x-key') }))
  await app.register(rateLimit, { node: typed, rule: 'api', key: (request) => request.ip })
  await app.register(rateLimit<typeof typed>, { node: typed, all: [{ rule: 'api' }] })
  limitFetch({ node: typed, rule: 'api' })
  // @ts-expect-error
  limitExpress({ node: typed, all: [{ rule: 'apii' }] })
  // @ts-expect-error
  await app.register(rateLimit<typeof typed>, { node: typed, rule: 'apii' })
  // @ts-expect-error
  limitFetch({ node: typed, rule: 'apii' })
}
`
}
