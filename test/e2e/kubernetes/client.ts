import { spawn } from 'node:child_process'
import { once } from 'node:events'
import type { RequestOptions } from 'node:https'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import type { Machine } from './machine.ts'
import { run } from './programs.ts'

const CLIENT = join(import.meta.dirname, 'client.mjs')

export interface Request extends RequestOptions {
  readonly url: string
  readonly body?: string
}

export interface Reply {
  /** 0 if there was no reply. */
  readonly status: number
  /** The field `RateLimit`. */
  readonly rateLimit?: string
  readonly body: string
  /** Unix time. */
  readonly sentMs: number
}

/** The access token of separate nodes. */
export const TOKEN = 'of-the-tests'.repeat(3)

export function checkOf(url: string, rule: string, key: string): Request {
  const headers = { 'content-type': 'application/json', 'weir-token': TOKEN }
  return { url: `${url}/v1/check`, headers, body: JSON.stringify({ rule, key }) }
}

/** Sends requests from a machine, one after the other. */
export async function send(from: Machine, requests: readonly Request[]): Promise<Reply[]> {
  const command = from.command(process.execPath, CLIENT, 'list')
  return JSON.parse(await run(command, JSON.stringify(requests)))
}

/** Repeats a request, or a list of them, while `action` runs. Returns the replies in the order of the requests. */
export async function underLoad(
  from: Machine,
  requests: Request | readonly Request[],
  action: () => Promise<unknown>,
  intervalMs = 50,
): Promise<Reply[]> {
  const words = from.command(process.execPath, CLIENT, 'load', `${intervalMs}`)
  const client = spawn(words[0] ?? '', words.slice(1))
  client.stdin.write(`${JSON.stringify([requests].flat())}\n`)
  try {
    await once(client.stderr, 'data')
    await action()
  } finally {
    client.stdin.end()
  }
  return (await json(client.stdout)) as Reply[]
}
