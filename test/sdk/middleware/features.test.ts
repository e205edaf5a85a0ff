import { runInNewContext } from 'node:vm'
import { describe, expect, test } from 'vitest'
import { buildServers } from '../../support/http/http-servers.ts'
import { clientWithoutNode, openClient, startServers } from '../../support/http/test-servers.ts'
import { type AppOptions, apps, statuses } from './apps.ts'
import { collectWarnings } from './warnings.ts'

const warnings = collectWarnings()

describe.each(apps)('%s', (_framework, start) => {
  function appWith(options: object): Promise<string> {
    const { library: node } = buildServers()
    return start({ node, rule: 'per-user', ...options } as AppOptions)
  }

  test('counts keys that are not text', async () => {
    const url = await appWith({ key: () => 42 })
    expect(await statuses(url, 4)).toEqual([200, 200, 200, 429])
    const none = await appWith({ key: () => null })
    expect(await statuses(none, 1)).toEqual([400])
  })

  test('waits for promises that are not of the global class', async () => {
    const OtherPromise: typeof Promise = runInNewContext('Promise')
    let users = 0
    const url = await appWith({ key: () => OtherPromise.resolve(`user-${users++}`) })
    expect(await statuses(url, 5)).toEqual([200, 200, 200, 200, 200])
  })

  test('warns once of costs that differ for each request', async () => {
    let cost = 100
    const url = await appWith({ cost: () => cost++ })
    expect(await statuses(url, 3)).toEqual([429, 429, 429])
    expect(await warnings.read()).toEqual([expect.stringContaining('cost 100')])
  })

  test.each([
    [
      'directly',
      () => {
        throw new Error('broken')
      },
    ],
    ['in a promise', () => Promise.reject(new Error('broken'))],
  ])('calls `onUnavailable`, and reports errors of the app %s', async (_, fail) => {
    const client = await clientWithoutNode()
    const seen: unknown[] = []
    const onUnavailable = (_request: unknown, answer: unknown) => {
      seen.push(answer)
      return fail()
    }
    const url = await appWith({ node: undefined, client, onUnavailable })
    expect(await statuses(url, 3)).toEqual([200, 200, 200])
    expect(seen).toHaveLength(3)
    expect(seen[0]).toMatchObject({ allowed: true, failure: { code: 'unreachable' } })
    expect(await warnings.read()).toEqual([
      expect.stringContaining('Weir fails open'),
      'onUnavailable failed: Error: broken',
    ])
  })

  test('never sends the names of rules in an error', async () => {
    const client = openClient((await startServers()).url)
    const url = await appWith({ node: undefined, client, rule: 'logn', onFailure: 'closed' })
    const reply = await fetch(url)
    expect(reply.status).toBe(503)
    expect(await reply.text()).not.toMatch(/login|per-user/)
    expect(await warnings.read()).toEqual([expect.stringContaining('known: per-user, login')])
  })
})
