import type { Logger } from 'pino'
import type { Replica } from '../../../cluster/replica.ts'
import { currentRelease } from '../../base/release.ts'
import { Timeline } from './timeline.ts'
import type { EventType } from './timeline-event.ts'
import { TimelineFile } from './timeline-file.ts'

export interface TimelineRecorderOptions {
  readonly replica: Pick<Replica, 'membership' | 'reachability' | 'lostCopies'>
  /** The file that keeps the timeline. Absent: it is only in memory. */
  readonly path: string | undefined
  readonly rulesVersion: string
  readonly onEvent: (type: EventType) => void
  readonly log: Logger
}

const INTERVAL_MS = 1_000

/** Records what a node itself notices at its ticks, and stores the timeline. */
export class TimelineRecorder {
  readonly timeline: Timeline
  readonly #replica: TimelineRecorderOptions['replica']
  readonly #file: TimelineFile | undefined
  #recordedMs = 0
  #openedRevision = 0

  constructor({ replica, path, onEvent, log }: TimelineRecorderOptions) {
    this.timeline = new Timeline()
    this.timeline.subscribe(onEvent)
    this.#replica = replica
    this.#file = path === undefined ? undefined : new TimelineFile(path, this.timeline, log)
  }

  /** Opens the timeline of the last run. */
  static async open(options: TimelineRecorderOptions, nowMs: number): Promise<TimelineRecorder> {
    const recorder = new TimelineRecorder(options)
    const { timeline } = recorder
    await recorder.#file?.load(nowMs)
    const { id, name } = options.replica.membership.self
    // A clean stop records `left`. If the stored state is still `running`, the last run has
    // crashed.
    if (timeline.isRunning(id)) timeline.add({ type: 'failed', id, name }, nowMs)
    timeline.add({ type: 'release', name, detail: currentRelease() }, nowMs)
    timeline.add({ type: 'rules', name: '', detail: options.rulesVersion }, nowMs)
    recorder.#openedRevision = timeline.revision
    return recorder
  }

  tick(nowMs: number): void {
    if (nowMs - this.#recordedMs < INTERVAL_MS) return
    this.#recordedMs = nowMs
    const { reachability, membership } = this.#replica
    const { reached, members } = reachability.reachableFor(membership.self.id, nowMs)
    // A node that joins counts only itself as reached, although nothing is cut.
    if (reached < members && membership.self.state !== 'joining')
      this.timeline.observe('split', '', nowMs)
    if (this.#replica.lostCopies.members.length > 0) this.timeline.observe('copies_lost', '', nowMs)
    this.timeline.endPassed(nowMs)
    this.#file?.tick(nowMs)
  }

  /** A node whose start has failed has recorded nothing, and leaves the file as it is. */
  close(): Promise<void> | undefined {
    const hasRun = this.#recordedMs > 0 || this.timeline.revision !== this.#openedRevision
    return hasRun ? this.#file?.save() : undefined
  }
}
