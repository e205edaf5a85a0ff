import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { repeatRequest } from '../../clients/repeat-request.ts'
import { clientWithoutNode, openClient, startScripted } from '../../support/http/test-servers.ts'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'
import { GUARDS, type Limit, type Sent, startGuarded } from './every-guard.ts'
import { collectWarnings } from './warnings.ts'

interface Scenario {
  readonly name: string
  readonly node?: 'down' | { headers: Record<string, string>; body: object }
  readonly clientOnFailure?: 'open' | 'closed'
  readonly appAllows?: string
  readonly limits: Limit[]
  readonly requests: (Sent & { times?: number; status: number; runs: number; fields?: object })[]
  readonly warnings: string[]
}

const shared = JSON.parse(
  readFileSync(new URL('../../clients/middleware-scenarios.json', import.meta.url), 'utf8'),
)
const nodes = nodesToClose()
const warnings = collectWarnings()

async function clientOf({ node, clientOnFailure: onFailure = 'open' }: Scenario) {
  if (node === 'down') return clientWithoutNode({ onFailure })
  if (node !== undefined) {
    const { url } = await startScripted((body) =>
      body ? { status: 200, ...node } : { status: 404 },
    )
    return openClient(url, { onFailure })
  }
  const real = await nodes.create({ rules: shared.rules })
  return openClient(await real.listen('127.0.0.1:0'), { onFailure })
}

function expectFields({ headers }: Response, fields: object): void {
  for (const [name, expected] of Object.entries(fields)) {
    const field = expect(headers.get(name), name)
    if (expected === true) field.not.toBeNull()
    else if (Array.isArray(expected)) for (const part of expected) field.toContain(part)
    else field.toBe(expected)
  }
}

describe.for(GUARDS)('%s', (guard) => {
  test.for<Scenario>(shared.scenarios)('$name', async (scenario) => {
    const client = await clientOf(scenario)
    const limits = scenario.limits.map(({ descriptors, ...limit }) => ({
      client,
      ...limit,
      ...(descriptors !== undefined && { descriptors: () => descriptors }),
    }))
    const app = await startGuarded(guard, limits, scenario.appAllows)
    for (const { status, runs, fields = {}, ...request } of scenario.requests) {
      app.handle.mockClear()
      await repeatRequest(request, async () => {
        const response = await app.send(request)
        expect(response.status, await response.text()).toBe(status)
        expectFields(response, fields)
      })
      expect(app.handle).toHaveBeenCalledTimes(runs)
    }
    const kinds = [...(await warnings.read()), ...app.logged()].flatMap((text) =>
      Object.keys(shared.warnings).filter((kind) => text.includes(shared.warnings[kind])),
    )
    expect(kinds).toEqual(scenario.warnings)
  })
})
