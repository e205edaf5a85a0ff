import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { RateLimitServer } from '../../src/protocols/envoy/server/rate-limit-server.ts'
import { RateLimitClient, SHOULD_RATE_LIMIT } from '../support/envoy/rate-limit-client.ts'
import { CONNECTION_CASES, RLS_DEVIATIONS } from './rls-deviations.ts'
import { type RlsCases, type RlsStep, RlsWorld, textOf } from './rls-world.ts'

// The recorded steps that need a connection: bytes, HTTP requests and health checks.

const recorded: RlsCases = JSON.parse(
  readFileSync(new URL('rls-cases.json', import.meta.url), 'utf8'),
)

const needsConnection = ({ raw, http, health }: RlsStep) =>
  [raw, http, health].some((it) => it !== undefined)

const cases = recorded.cases.filter(
  ({ id, steps }) =>
    CONNECTION_CASES.includes(id) || (steps.some(needsConnection) && !RLS_DEVIATIONS.has(id)),
)

test.each(cases)('$id: $title', async (one) => {
  const world = await RlsWorld.of(one, recorded, recorded.settings[one.settings ?? ''] ?? {})
  const server = new RateLimitServer(
    {
      service: world.service,
      isDraining: () => false,
      onInternalError: (error) => expect(error).toBeUndefined(),
    },
    undefined,
  )
  const url = await server.listen({ host: '127.0.0.1', port: 0 })
  const client = new RateLimitClient(url)
  for (const [index, step] of one.steps.entries()) {
    const place = `step ${index + 1}`
    if (step.files !== undefined) expect(await world.write(step.files), place).toBe(step.loaded)
    else expect(await play(step, client, url), place).toMatchObject(expectedAnswer(step))
  }
  client.close()
  await server.close()
  world.close()
})

async function play(step: RlsStep, client: RateLimitClient, url: string): Promise<object> {
  const { call, raw, http, health } = step
  if (health !== undefined) return client.health(health)
  if (raw !== undefined) {
    return client.send(raw.method ?? SHOULD_RATE_LIMIT, Buffer.from(raw.base64 ?? '', 'base64'))
  }
  if (http !== undefined) return request(url, http)
  const descriptors = call?.descriptors.map(({ entries }) => ({
    entries: entries.map(([key, value]) => ({ key: textOf(key), value: textOf(value) })),
  }))
  return client.call({ domain: call?.domain, descriptors })
}

async function request(url: string, { path, method = 'GET', body }: NonNullable<RlsStep['http']>) {
  const text = typeof body === 'object' ? JSON.stringify(body) : body
  const response = await fetch(url + path, { method, ...(text !== undefined && { body: text }) })
  const answer = await response.text()
  const type = response.headers.get('content-type')
  return {
    status: response.status,
    content_type: type,
    text: answer,
    ...(type === 'application/json' && { json: JSON.parse(answer) }),
  }
}

/** Any whole number of seconds is the time to a reset. */
function expectedAnswer({ answer, answers = [] }: RlsStep): object {
  return JSON.parse(JSON.stringify(answer ?? answers[0]), (_, value) =>
    value === '<reset_s>' ? expect.stringMatching(/^\d+s$/) : value,
  )
}
