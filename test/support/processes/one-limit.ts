import { readFileSync } from 'node:fs'
import { expect } from 'vitest'
import { sendJson } from '../http/json-requests.ts'
import { within } from './real-node.ts'

// The main job of everything that can be installed: nodes share one limit, also after one is killed.

/** Gossip sends counts every 500 ms. */
const REPLICATION_MS = 4_000
const JOIN_MS = 60_000
const LIMIT = 30

/** The rules file of the nodes. */
export const ONE_LIMIT_RULES = `version: 1
rules:
  - { name: shared, limits: [{ rate: ${LIMIT}/d }] }
`

/** A node of `weir serve`, however it is installed. */
export interface InstalledNode {
  /** As in answers: its `--name`, or the name of its host. */
  readonly name: string
  /** The address for checks, without a path. */
  readonly url: string
  /** Ends it at once, as `kill -9` does. */
  readonly kill: () => unknown
}

interface Answer {
  readonly allowed: boolean
  readonly owner: string
}

/** Fails unless the nodes are one cluster with one limit, before and after one of them is killed. */
export async function expectOneLimit(nodes: readonly InstalledNode[]): Promise<void> {
  await within(JOIN_MS, () => agree(nodes), 200)
  expect(await admitted(nodes, 'alice')).toBe(LIMIT)

  await new Promise((resume) => setTimeout(resume, REPLICATION_MS))
  const [{ owner } = { owner: '' }] = await check(nodes[0] as InstalledNode, ['alice'], 0)
  await nodes.find(({ name }) => name === owner)?.kill()
  const others = nodes.filter(({ name }) => name !== owner)
  expect(others).toHaveLength(nodes.length - 1)
  expect(await admitted(others, 'alice')).toBe(0)
  await within(JOIN_MS, () => agree(others), 200)
  expect(await admitted(others, 'bob')).toBe(LIMIT)
}

/** Whether the nodes name the same owners for many keys, and each node owns some. */
async function agree(nodes: readonly InstalledNode[]): Promise<boolean> {
  const keys = Array.from({ length: 100 }, (_, index) => `key-${index}`)
  const owners = await Promise.all(
    nodes.map(async (node) => {
      const answers = await check(node, keys, 0).catch(() => [])
      return answers.map(({ owner }) => owner)
    }),
  )
  const names = [...new Set(owners[0])].sort()
  const expected = nodes.map(({ name }) => name).sort()
  return (
    names.join() === expected.join() && owners.every((list) => list.join() === owners[0]?.join())
  )
}

/** Asks all nodes at the same time, again and again, twice as often as the limit allows. */
async function admitted(nodes: readonly InstalledNode[], key: string): Promise<number> {
  let count = 0
  for (let asked = 0; asked < 2 * LIMIT; asked += nodes.length) {
    const answers = await Promise.all(nodes.map((node) => check(node, [key], 1)))
    count += answers.flat().filter(({ allowed }) => allowed).length
  }
  return count
}

async function check(
  { url }: InstalledNode,
  keys: readonly string[],
  cost: number,
): Promise<readonly Answer[]> {
  const checks = keys.map((key) => ({ rule: 'shared', key, cost }))
  let answers: readonly Answer[] = []
  const isAnswered = async () => {
    const reply = await sendJson(`${url}/v1/check`, { checks })
    // A node without enough processor time rejects a check and counts nothing.
    if (reply.status === 503) return false
    expect(reply.status).toBe(200)
    answers = ((await reply.json()) as { readonly answers: readonly Answer[] }).answers
    return true
  }
  await within(JOIN_MS, isAnswered, 100)
  return answers
}

/** Time from `startedMs`, a value of `performance.now()`, to the first admitted request. */
export async function firstAnswer(url: string, startedMs: number): Promise<number> {
  const gate = `${url}/v1/gate?rule=shared&key=first`
  await within(JOIN_MS, async () => (await fetch(gate).catch(() => undefined))?.ok === true, 5)
  return performance.now() - startedMs
}

/** Processor time of a process and of its threads; its ended children count too. */
export function processorMsOf(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
  // The name of the program may contain spaces.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  const ticks = fields.slice(11, 15).reduce((sum, field) => sum + Number(field), 0)
  // A tick is 10 ms on every Linux.
  return ticks * 10
}
