import { spawn } from 'node:child_process'
import { NODE_CLOSE_TIMEOUT_MS } from '../../compose/life-cycle/close-timeout.ts'
import type { ServerOptions } from '../../compose/options/option-table.ts'
import type { EnvironmentVariables } from '../child-node.ts'
import { WORKER_LEAVE_TIMEOUT_MS } from './serve-context.ts'

/**
 * A node whose seeds are silent can wait for long. Its service counts as started
 * after this time at the latest, because systemd ends a service that has not started after 90 s.
 */
const START_MS_MAX = 40_000
/** For what comes before and after the closing of the nodes. */
const STOP_MARGIN_MS = 2_000

/**
 * Tells systemd that the service has started. So `systemctl restart` ends when the node has joined
 * the others, and the next server can follow.
 */
export function reportStarted(variables: EnvironmentVariables): void {
  notify(variables, ['READY=1'])
}

/** Reports the start even if the node does not join. */
export function reportStartedInTime(variables: EnvironmentVariables, waitMs: number | null): void {
  setTimeout(reportStarted, Math.min(waitMs ?? START_MS_MAX, START_MS_MAX), variables).unref()
}

/** Tells systemd how long the service may need to stop. */
export function reportStopping(
  variables: EnvironmentVariables,
  { drainMs, workers }: Pick<ServerOptions, 'drainMs' | 'workers'>,
): void {
  const closeMs = NODE_CLOSE_TIMEOUT_MS + (workers - 1) * WORKER_LEAVE_TIMEOUT_MS
  const stopMs = drainMs + closeMs + STOP_MARGIN_MS
  notify(variables, ['STOPPING=1', `EXTEND_TIMEOUT_USEC=${stopMs * 1_000}`])
}

/** Does nothing unless systemd has started this process and waits for messages. */
function notify({ NOTIFY_SOCKET }: EnvironmentVariables, messages: readonly string[]): void {
  if (NOTIFY_SOCKET === undefined) return
  // Node cannot send to this kind of socket.
  const program = spawn('systemd-notify', messages, { stdio: 'ignore' })
  program.on('error', () => undefined)
  program.unref()
}
