import Fastify from 'fastify'
import { expect, test } from 'vitest'
import { livePageRoutes } from '../../../../../src/protocols/http/routes/insight/live-page.ts'
import { buildServers } from '../../../../support/http/http-servers.ts'

const server = Fastify()
server.register(livePageRoutes, { files: { 'index.html': ['<!doctype html>', 'utf8'] } })

test('the page runs only its own scripts and cannot be in a frame', async () => {
  const { statusCode, headers, body } = await server.inject('/')
  expect({ statusCode, body }).toEqual({ statusCode: 200, body: '<!doctype html>' })
  expect(headers['content-type']).toBe('text/html; charset=utf-8')
  const policy = `${headers['content-security-policy']}`.split('; ')
  expect(policy).toEqual(expect.arrayContaining(["script-src 'self'", "frame-ancestors 'none'"]))
  expect(policy.join()).not.toMatch(/unsafe|\*|http/)
})

test('a browser that has the page does not get it again', async () => {
  const { etag } = (await server.inject('/')).headers
  // A proxy that compresses makes the tag weak.
  for (const field of [`${etag}`, `W/${etag}`, `"older", ${etag}`, '*']) {
    const again = await server.inject({ url: '/', headers: { 'if-none-match': field } })
    expect([again.statusCode, again.body, again.headers.etag]).toEqual([304, '', etag])
  }
})

test('a node without the files of the page says so', async () => {
  const reply = await buildServers().admin.inject('/')
  expect(reply.json()).toMatchObject({ status: 404, code: 'not_found' })
})
