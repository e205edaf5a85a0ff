import { describe, expect, test } from 'vitest'
import { openClient, startScripted, startServers } from '../../support/http/test-servers.ts'
import { CHECK } from './sample-check.ts'

describe('a reservation', () => {
  test('takes an estimate, and is settled once with the actual cost', async () => {
    const asking = openClient((await startServers()).url)
    const reserved = await asking.reserve({ ...CHECK, cost: 3, forMs: 5_000 })
    expect(reserved).toMatchObject({ allowed: true, remaining: 0, expiresInMs: 5_000 })
    const { reservation } = reserved
    expect(await asking.settle({ reservation, cost: 1 })).toMatchObject({
      remaining: 2,
      again: false,
    })
    expect(await asking.settle({ reservation, cost: 3 })).toMatchObject({
      remaining: 2,
      again: true,
    })
  })

  test('that is refused has nothing to settle', async () => {
    const asking = openClient((await startServers()).url)
    await asking.check({ ...CHECK, cost: 3 })
    const { allowed, reservation } = await asking.reserve(CHECK)
    expect(allowed).toBe(false)
    expect(await asking.settle({ reservation, cost: 1 })).toBeUndefined()
  })

  test('that onFailure allowed can be settled without effect', async () => {
    const server = await startScripted(() => 'reset')
    const asking = openClient(server.url)
    const { allowed, reservation, failure } = await asking.reserve(CHECK)
    expect({ allowed, code: failure?.code }).toEqual({ allowed: true, code: 'unreachable' })
    expect(await asking.settle({ reservation, cost: 1 })).toBeUndefined()
    expect(server.asked).toEqual([CHECK])
  })

  test('with an invalid id is an error of the caller, as is a misspelt field', async () => {
    const asking = openClient((await startServers()).url)
    await expect(asking.settle({ reservation: 'x', cost: 1 })).rejects.toMatchObject({
      code: 'invalid_reservation',
    })
    const misspelt = { reservaton: 'x', cost: 1 } as unknown as { reservation: string; cost: 1 }
    await expect(asking.settle(misspelt)).rejects.toThrow('missing "reservation"')
    await expect(asking.settle('x' as never)).rejects.toThrow('pass one object')
  })
})

describe('a refund and a penalty', () => {
  test('change the tokens of a key without a check', async () => {
    const asking = openClient((await startServers()).url)
    expect(await asking.penalty({ ...CHECK, cost: 5 })).toMatchObject({ remaining: 0 })
    expect(await asking.check(CHECK)).toMatchObject({ allowed: false, retryAfterMs: 1_800 })
    expect(await asking.refund({ ...CHECK, cost: 4 })).toMatchObject({ remaining: 2 })
  })

  test.each([
    ['reset', true, 'unreachable'],
    [{ status: 503, body: { code: 'draining', detail: 'Leaving.' } }, false, 'unavailable'],
  ] as const)('say after %j whether they may be counted', async (reply, mayBeCounted, code) => {
    const asking = openClient((await startScripted(() => reply)).url)
    const failed = { failure: { code, detail: expect.any(String), mayBeCounted } }
    expect(await asking.refund(CHECK)).toEqual(failed)
    expect(await asking.penalty(CHECK)).toEqual(failed)
  })
})
