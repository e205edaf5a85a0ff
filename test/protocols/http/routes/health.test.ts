import { describe, expect, test } from 'vitest'
import { buildServers } from '../../../support/http/http-servers.ts'

describe.each(['data', 'admin'] as const)('health on the %s server', (name) => {
  test('is live as soon as it responds', async () => {
    const door = buildServers()[name]
    const reply = await door.inject('/livez')
    expect([reply.statusCode, reply.json()]).toEqual([200, { live: true }])
  })

  test('is ready exactly while the node is', async () => {
    const doors = buildServers()
    const statuses: number[] = []
    for (const state of ['joining', 'active', 'leaving'] as const) {
      doors.node.status.readiness = () => ({ ready: state === 'active', state })
      statuses.push((await doors[name].inject('/readyz')).statusCode)
    }
    expect(statuses).toEqual([503, 200, 503])
  })

  test('answers /healthcheck like envoyproxy/ratelimit', async () => {
    const doors = buildServers()
    const answers = async () => {
      const { statusCode, body } = await doors[name].inject('/healthcheck')
      return [statusCode, body]
    }
    expect(await answers()).toEqual([200, 'OK'])
    doors.draining.begin()
    expect(await answers()).toEqual([500, ''])
  })

  test('is not ready while it drains, and gives the reason with verbose', async () => {
    const doors = buildServers()
    doors.draining.begin()
    const reply = await doors[name].inject('/readyz?verbose')
    expect(reply.statusCode).toBe(503)
    expect(reply.json()).toEqual({
      ready: false,
      checks: [
        { name: 'node', passed: true, detail: 'active' },
        { name: 'draining', passed: false, detail: 'shutting down' },
        { name: 'listeners', passed: true, detail: 'open' },
      ],
    })
    expect((await doors[name].inject('/livez')).statusCode).toBe(200)
  })

  test('is not ready until every listener answers', async () => {
    const doors = buildServers()
    const isReady = async () => (await doors[name].inject('/readyz')).statusCode === 200
    let open: (url: string) => void = () => undefined
    const url = new Promise<string>((resolve) => {
      open = resolve
    })
    const opened = doors.openings.add(url)
    expect(await isReady()).toBe(false)
    open('http://127.0.0.1:8081')
    await opened
    expect(await isReady()).toBe(true)
  })

  test('shows metrics in the text format', async () => {
    const reply = await buildServers()[name].inject('/metrics')
    expect(reply.headers['content-type']).toMatch(/^text\/plain; version=0\.0\.4/)
    expect(reply.body).toContain('# TYPE rate_limiter_checks_total counter')
  })

  test.each(['/livez', '/readyz', '/metrics'])('answers HEAD %s', async (url) => {
    const reply = await buildServers()[name].inject({ method: 'HEAD', url })
    expect(reply.statusCode).toBe(200)
  })
})

test('metrics are not on an address that several processes share, but on the admin server', async () => {
  const { data, admin } = buildServers({ sharesDoors: true })
  const reply = await data.inject('/metrics')
  expect(reply.statusCode).toBe(404)
  expect(reply.json()).toMatchObject({ code: 'not_found' })
  expect(reply.json().detail).toContain('read them at the admin address of each process')
  expect((await data.inject('/readyz')).statusCode).toBe(200)
  expect((await admin.inject('/metrics')).statusCode).toBe(200)
})
