import { setTimeout as delay } from 'node:timers/promises'
import type { Terminal } from '../../../base/terminal/terminal.ts'
import { NotReachedError } from '../../node-stream.ts'

const RETRY_MS = 500

/**
 * Repeats a request until it reaches a node, for `timeout` seconds. A Job runs its command in a new pod,
 * which network policies, DNS and proxies may admit only some seconds later.
 */
export async function waitForNode<Result>(
  request: () => Promise<Result>,
  timeout: number,
  terminal: Terminal,
): Promise<Result> {
  const endMs = performance.now() + 1_000 * timeout
  for (let isFirst = true; ; isFirst = false) {
    try {
      return await request()
    } catch (error) {
      if (!(error instanceof NotReachedError) || performance.now() >= endMs) throw error
      if (isFirst) terminal.printError(`waiting up to ${timeout} s (--timeout): ${error.message}`)
    }
    await delay(RETRY_MS)
  }
}
