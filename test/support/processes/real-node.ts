import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { isRunning, startWeir } from '../../../bench/harness/weir-process.ts'
import type { ServeAnnouncement } from '../../../src/cli/server/serve-context.ts'

export interface RealNode extends ServeAnnouncement {
  readonly url: string
  readonly process: ChildProcess
  /** Lines of its log. */
  readonly log: readonly string[]
}

/** Starts `weir serve` and waits until it listens. `prefix` and `program` are as in `startWeir`. */
export async function startNode(
  name: string,
  flags: readonly string[],
  prefix: readonly string[] = [],
  program?: string,
): Promise<RealNode> {
  const args = ['serve', '--json', '--name', name, ...flags]
  const { announcement, process, log } = await startWeir<ServeAnnouncement>(args, prefix, program)
  return { ...announcement, url: announcement.http[0] as string, process, log }
}

export function isAlive({ process: child }: RealNode): boolean {
  return isRunning(child)
}

/** Resolves with the exit code when the node has ended. It is null if the signal has ended it. */
export async function endNode(
  { process: child }: Pick<RealNode, 'process'>,
  signal: 'SIGKILL' | 'SIGTERM',
): Promise<number | null> {
  const exited = once(child, 'exit')
  child.kill(signal)
  const [code] = await exited
  return code
}

export async function endNodes(
  nodes: readonly RealNode[],
  signal: 'SIGKILL' | 'SIGTERM',
): Promise<void> {
  await Promise.all(nodes.map((node) => endNode(node, signal)))
}

/** Ends any process, if it runs. */
export async function stopProcess(
  child: ChildProcess | undefined,
  signal: 'SIGKILL' | 'SIGTERM',
): Promise<void> {
  if (child !== undefined && isRunning(child)) await endNode({ process: child }, signal)
}

/** Polls until the result is neither false nor undefined, and returns it. */
export async function within<T>(
  deadlineMs: number,
  read: () => Promise<T | false | undefined>,
  everyMs = 20,
): Promise<T> {
  const end = performance.now() + deadlineMs
  for (;;) {
    const result = await read()
    if (result !== false && result !== undefined) return result
    if (performance.now() > end) throw new Error(`did not come true within ${deadlineMs} ms`)
    await delay(everyMs)
  }
}
