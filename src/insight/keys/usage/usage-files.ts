import { createReadStream } from 'node:fs'
import { appendFile, mkdir, readdir, rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline/promises'
import { setImmediate } from 'node:timers/promises'
import { DATA_FILE_MODE, replaceFile } from '../../../base/data-file.ts'
import {
  decodeWindow,
  encodeWindow,
  HourlyUsage,
  startOfHour,
  type UsageWindow,
} from './usage-window.ts'

const DAY_MS = 86_400_000
const KEPT_DAYS = 30
/** `2026-12-23.minutes`, and `2026-12-23.hours` when the day has ended. */
const FILE = /^(\d{4}-\d\d-\d\d)\.(minutes|hours)$/

/** Lines that are processed in one turn of the event loop. */
const TURN_LINES = 50

/** `isHour`: the sum of an hour, in which a key may have been listed only in some minutes. */
export type StoredWindow = UsageWindow & { readonly isHour: boolean }

interface UsageFile {
  readonly name: string
  readonly day: string
  readonly isComplete: boolean
}

/**
 * The usage of the last 30 days: by minute for today and, if there is room, yesterday; else by hour.
 * Nothing of it is in memory.
 */
export class UsageFiles {
  readonly #folder: string
  readonly #bytesMax: number

  /** When the files are larger than `bytesMax`, the oldest ones are removed. */
  constructor(folder: string, bytesMax: number) {
    this.#folder = folder
    this.#bytesMax = bytesMax
  }

  async append(windows: readonly UsageWindow[], nowMs: number): Promise<void> {
    await mkdir(this.#folder, { recursive: true })
    const path = join(this.#folder, `${dayOf(nowMs)}.minutes`)
    // A full disk or a crash may have left a line incomplete.
    await appendFile(path, `\n${windows.map(encodeWindow).join('')}`, { mode: DATA_FILE_MODE })
    // The windows are stored even if tidying fails, and the next call tidies again.
    await this.#tidy(nowMs).catch(() => undefined)
  }

  /** The windows of a rule that begin after `sinceMs`, or in the same hour if only hours are known. */
  async *read(rule: string, sinceMs: number): AsyncGenerator<StoredWindow, void> {
    for (const { name, day, isComplete: isHour } of await this.#list()) {
      if (day < dayOf(sinceMs)) continue
      const fromMs = isHour ? startOfHour(sinceMs) : sinceMs
      for await (const window of this.#windows(name, JSON.stringify(rule))) {
        if (window.rule === rule && window.startMs >= fromMs) yield { ...window, isHour }
      }
    }
  }

  /** The beginning of the first day that is stored. Undefined if there is none. */
  async startMs(): Promise<number | undefined> {
    const [first] = await this.#list()
    return first && Date.parse(first.day)
  }

  async #tidy(nowMs: number): Promise<void> {
    const [today, yesterday] = [dayOf(nowMs), dayOf(nowMs - DAY_MS)]
    const oldest = dayOf(nowMs - KEPT_DAYS * DAY_MS)
    const files = await this.#list()
    const sizes = await Promise.all(files.map(({ name }) => this.#size(name)))
    let bytes = sizes.reduce((sum, size) => sum + size, 0)
    const minutesSince = bytes > this.#bytesMax ? today : yesterday
    const toShorten = files.filter(({ day, isComplete }, index) => {
      return !isComplete && (day < minutesSince || (sizes[index] as number) > this.#bytesMax / 2)
    })
    for (const { day } of toShorten) await this.#shorten(day)
    // Shortening may have made room, so the sizes are read again before any file is removed.
    if (toShorten.length > 0) return this.#tidy(nowMs)
    for (const [index, { name, day }] of files.entries()) {
      if (day >= oldest && (bytes <= this.#bytesMax || day >= today)) return
      await rm(join(this.#folder, name), { force: true })
      bytes -= sizes[index] as number
    }
  }

  /** Replaces the minutes of a day by their sums for each hour. */
  async #shorten(day: string): Promise<void> {
    const [from, to] = [`${day}.minutes`, `${day}.hours`]
    const hours = new HourlyUsage()
    // A day that grew too large already has hours from an earlier call.
    for (const name of [to, from]) {
      for await (const window of this.#windows(name)) hours.add(window)
    }
    await replaceFile(join(this.#folder, to), (handle) => writeFile(handle, inTurns(hours.windows)))
    await rm(join(this.#folder, from), { force: true })
  }

  /** The earliest day comes first. */
  async #list(): Promise<readonly UsageFile[]> {
    const names = await readdir(this.#folder).catch(() => [])
    return names.sort().flatMap((name) => {
      const [, day, kind] = FILE.exec(name) ?? []
      return day === undefined ? [] : [{ name, day, isComplete: kind === 'hours' }]
    })
  }

  /**
   * The windows in the lines that contain `text`, each once: after an error of the disk, the same ones are
   * written again.
   */
  async *#windows(name: string, text = ''): AsyncGenerator<UsageWindow, void> {
    if ((await this.#size(name)) === 0) return
    const known = new Set<string>()
    let lines = 0
    for await (const line of createInterface({
      input: createReadStream(join(this.#folder, name)),
    })) {
      if (++lines % TURN_LINES === 0) await setImmediate()
      const window = line !== '' && line.includes(text) ? decodeWindow(line) : undefined
      const id = window && JSON.stringify([window.startMs, window.order, window.rule])
      if (window === undefined || id === undefined || known.has(id)) continue
      known.add(id)
      yield window
    }
  }

  #size(name: string): Promise<number> {
    return stat(join(this.#folder, name)).then(
      ({ size }) => size,
      () => 0,
    )
  }
}

/** Encodes the windows, and pauses every `TURN_LINES` lines so that the node can answer checks. */
async function* inTurns(windows: Iterable<UsageWindow>): AsyncGenerator<string, void> {
  let lines = 0
  for (const window of windows) {
    if (++lines % TURN_LINES === 0) await setImmediate()
    yield encodeWindow(window)
  }
}

function dayOf(ms: number): string {
  return new Date(ms).toISOString().slice(0, 10)
}
