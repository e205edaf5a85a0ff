// biome-ignore-all lint/nursery/noMisusedPromises: Fastify awaits a plugin that returns a promise.
// The recipes of docs/tasks/recipes.md with Fastify, for the rules on that page.

import Fastify, { type FastifyReply, type FastifyRequest } from 'fastify'
import { createClient } from 'weir/client'
import { clientNetworkKey, rateLimit } from 'weir/fastify'

const client = createClient({ onFailure: 'open' })
const strict = createClient({ onFailure: 'closed' })
const app = Fastify({ trustProxy: ['loopback', '10.0.0.0/8'] })

const users = new Map([
  ['key-1', 'ada'],
  ['key-2', 'bob'],
  ['key-3', 'eve'],
])
const userOf = ({ headers }: FastifyRequest) => users.get(`${headers['x-api-key']}`)
const onRequest = async (request: FastifyRequest, reply: FastifyReply) => {
  if (!userOf(request)) return reply.code(401).send()
}
const customer = { key: userOf, hook: 'preHandler' } as const

await app.register(rateLimit, { client })

const userOrAddress = (request: FastifyRequest) =>
  userOf(request) ? `user:${userOf(request)}` : clientNetworkKey(request)
app.get('/api', { config: { weir: { rule: 'api', key: userOrAddress } } }, () => 'hello')

type Login = { Body: { user?: string; password?: string } | undefined }
const userName = (request: FastifyRequest) =>
  String((request.body as Login['Body'])?.user).toLowerCase()
const userAndAddress = (request: FastifyRequest) =>
  `${userName(request)} ${clientNetworkKey(request)}`
const login = async ({ body }: FastifyRequest<Login>, reply: FastifyReply) =>
  reply.code(body?.password === 'secret' ? 200 : 401).send()

await app.register(async (logins) => {
  await logins.register(rateLimit, { client: strict, rule: 'login-address' })
  await logins.register(rateLimit, { client: strict, rule: 'login-user', key: userAndAddress })
  await logins.register(rateLimit, { client: strict, rule: 'login-account', key: userName })
  logins.post<Login>('/login', login)
})

const onlyFailed = { rule: 'login-user', key: userAndAddress, count: 'failed' } as const
await app.register(async (logins) => {
  await logins.register(rateLimit, { client: strict, ...onlyFailed })
  logins.post<Login>('/sign-in', login)
})

const answer = async (prompt: string) => ({ text: `You said ${prompt}`, tokens: 100 })
const usedTokens = new WeakMap<FastifyRequest, number>()
const perToken = {
  ...customer,
  rule: 'llm-tokens',
  cost: 4000,
  count: (request: FastifyRequest) => usedTokens.get(request) ?? 0,
}
type Chat = { Body: { prompt: string } }
app.post<Chat>('/chat', { onRequest, config: { weir: perToken } }, async (request) => {
  const { text, tokens } = await answer(request.body.prompt)
  usedTokens.set(request, tokens)
  return text
})

await app.listen({ port: 3000 })
