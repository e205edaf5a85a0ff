import { expect, test } from 'vitest'
import type { Client } from '../../../../src/sdk/client/index.ts'
import type { Script, ScriptedServer } from '../../../support/http/scripted-server.ts'
import { openClient, startScripted } from '../../../support/http/test-servers.ts'
import { CHECK, DECISION } from '../sample-check.ts'

/** A node that says who owns every key. */
function answering(node: string, owner: string, decidedBy = 'owner'): Script {
  return () => ({ status: 200, body: { ...DECISION, node, owner, decidedBy } })
}

async function start(...scripts: Script[]): Promise<[Client, ...ScriptedServer[]]> {
  const servers = await Promise.all(scripts.map((script) => startScripted(script)))
  return [openClient(servers.map(({ url }) => url)), ...servers]
}

async function checkTimes(asking: Client, times: number): Promise<void> {
  for (let checks = 0; checks < times; checks++) {
    expect(await asking.check(CHECK)).toMatchObject({ reason: 'under_limit' })
  }
}

test('checks go to the owner of their key as soon as its name is known', async () => {
  const [asking, first, second] = await start(answering('a', 'b'), answering('b', 'b'))
  await checkTimes(asking, 10)
  expect([first?.asked.length, second?.asked.length]).toEqual([1, 9])
})

test('a new owner is learned from the next answer', async () => {
  const [asking, first, second] = await start(answering('a', 'b'), answering('b', 'b'))
  await checkTimes(asking, 5)
  for (const [server, name] of [
    [first, 'a'],
    [second, 'b'],
  ] as const) {
    if (server !== undefined) server.script = answering(name, 'a')
  }
  await checkTimes(asking, 5)
  expect([first?.asked.length, second?.asked.length]).toEqual([5, 5])
})

test('a failing owner is skipped', async () => {
  const [asking, , second] = await start(answering('a', 'b'), answering('b', 'b'))
  await checkTimes(asking, 5)
  if (second !== undefined) second.script = () => 'reset'
  await checkTimes(asking, 50)
})

test('an owner without a known address leaves the choice to the nodes in turn', async () => {
  const [asking, first, second] = await start(answering('a', 'c'), answering('b', 'c'))
  await checkTimes(asking, 10)
  expect([first?.asked.length, second?.asked.length]).toEqual([5, 5])
})

test('checks go to each node in turn while the answers do not show an owner', async () => {
  const [asking, first, second] = await start(
    answering('a', 'a', 'local'),
    answering('b', 'b', 'local'),
  )
  await checkTimes(asking, 10)
  expect([first?.asked.length, second?.asked.length]).toEqual([5, 5])
})

test('nodes with the same name still answer every check', async () => {
  const [asking] = await start(answering('a', 'a'), answering('a', 'a'), answering('a', 'b'))
  await checkTimes(asking, 10)
})

test('reservations also go to the owner, and tell who it is', async () => {
  const [asking, first, second] = await start(answering('a', 'b'), answering('b', 'b'))
  for (let calls = 0; calls < 5; calls++) await asking.reserve(CHECK)
  expect([first?.asked.length, second?.asked.length]).toEqual([1, 4])
})
