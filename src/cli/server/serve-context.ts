import type { Logger } from 'pino'
import type { StartWait } from '../../compose/life-cycle/start-wait.ts'

/** Printed by `weir serve --json` when the node listens. Ports are the actual ones. */
export interface ServeAnnouncement {
  readonly name: string
  /** `http://host:port` or `unix:/path`. */
  readonly http: readonly string[]
  /** In the same form, if there is a listener for Envoy's rate limit protocol. */
  readonly rls?: string
  /** `redis://host:port` or `unix:/path`, if there is a listener for Redis clients. */
  readonly redis?: string
  readonly admin: string
  /** Multiaddrs. */
  readonly peer: readonly string[]
  readonly pid: number
}

/** Printed instead if there are several workers. `pid` is that of their parent. */
export interface WorkersAnnouncement
  extends Pick<ServeAnnouncement, 'name' | 'http' | 'rls' | 'redis' | 'pid'> {
  readonly workers: readonly ServeAnnouncement[]
}

/**
 * Additional stop time for each worker after the first. A worker waits one second for its clients
 * to notice.
 */
export const WORKER_LEAVE_TIMEOUT_MS = 2_000

/** What a start has that is repeated after a mistake in options or files. */
export interface StartAttempt {
  /** Closes the servers that answer while the node cannot start. */
  readonly freeAddresses: () => Promise<void>
}

/** What a node or its workers need from the command `serve`. */
export interface ServeContext {
  readonly log: Logger
  readonly startWait: StartWait
  /** Present if the user has set `startWaitMs`. Otherwise a mistake ends the process. */
  readonly attempt?: StartAttempt | undefined
  /** The number of lines that could not be written to the log. */
  readonly lostLogLines: () => number
  /** Only for a worker: resolves when it must report that it is not ready. */
  readonly drain: Promise<unknown> | undefined
  /** Resolves with the reason when the process must stop. */
  readonly stop: Promise<string>
  /** Called when the node or all workers have joined the others, and the start is over. */
  readonly onJoined: () => void
  /** Called with the addresses when everything listens. */
  readonly announce: (announcement: ServeAnnouncement | WorkersAnnouncement) => void
}
