import { randomUUID } from 'node:crypto'
import { type FileHandle, open, unlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { StringDecoder } from 'node:string_decoder'
import { splitLines } from '../../base/documents/text-lines.ts'

/** Number of items in memory, and the length of the lines that they come from. */
const BATCH_ITEMS_MAX = 1_000
const BATCH_CHARS_MAX = 1_000_000
/** So many files of a level become one of the next level, so that few are open at once. */
const FILES_PER_LEVEL = 32

interface Timed {
  readonly atMs: number
}

/**
 * Sorts any number of items by time. Items of the same time stay in their order. Memory is bounded:
 * most items are in temporary files, which are merged at the end. Items that arrive almost in order
 * need one file.
 */
export class TimeSorter<Item extends Timed> {
  #batch: Item[] = []
  #batchChars = 0
  /** The latest time in the newest file, which is the last one of the first level. */
  #latestMs = Number.POSITIVE_INFINITY
  /** Files of higher levels have earlier items. */
  readonly #levels: RecordFile<Item>[][] = [[]]

  /** `chars` is the length of the line that the item comes from. */
  async add(item: Item, chars: number): Promise<void> {
    this.#batch.push(item)
    this.#batchChars += chars
    if (this.#batch.length < BATCH_ITEMS_MAX && this.#batchChars < BATCH_CHARS_MAX) return
    await this.#writeEarlierHalf()
  }

  /** Returns all items in the order of their times. It can be called again until `close`. */
  sorted(): AsyncIterable<Item> {
    const files = this.#levels.toReversed().flat()
    return merge([...files.map((file) => file.read()), iterate(this.#batch.sort(byTime))])
  }

  /** Deletes the temporary files. */
  async close(): Promise<void> {
    await Promise.all(this.#levels.flatMap((files) => files.splice(0).map((file) => file.close())))
  }

  /** The later half stays, because the next items can belong between its times. */
  async #writeEarlierHalf(): Promise<void> {
    const items = this.#batch.sort(byTime)
    this.#batch = items.splice(Math.ceil(items.length / 2))
    this.#batchChars = 0
    const [first, last] = [items[0], items.at(-1)]
    if (first === undefined || last === undefined) return
    const newest = this.#levels[0]?.at(-1)
    const fits = newest !== undefined && first.atMs >= this.#latestMs
    await (fits ? newest : await this.#addFile(0)).append(items)
    this.#latestMs = last.atMs
  }

  /** Adds an empty file. If the level is full, its files become one of the next level. */
  async #addFile(level: number): Promise<RecordFile<Item>> {
    const files = this.#levels[level] ?? []
    this.#levels[level] = files
    if (files.length === FILES_PER_LEVEL) {
      const merged = await this.#addFile(level + 1)
      await merged.append(merge(files.map((file) => file.read())))
      await Promise.all(files.splice(0).map((file) => file.close()))
    }
    const file = await RecordFile.create<Item>()
    files.push(file)
    return file
  }
}

function byTime(a: Timed, b: Timed): number {
  return a.atMs - b.atMs
}

async function* iterate<Item>(items: readonly Item[]): AsyncGenerator<Item> {
  yield* items
}

/** Merges sorted sequences. Of items with the same time, those of the first sequence come first. */
async function* merge<Item extends Timed>(
  sequences: readonly AsyncIterable<Item>[],
): AsyncGenerator<Item> {
  const iterators = sequences.map((sequence) => sequence[Symbol.asyncIterator]())
  const heads = await Promise.all(iterators.map((iterator) => iterator.next()))
  while (true) {
    let earliest: Item | undefined
    let source = 0
    for (const [index, { done, value }] of heads.entries()) {
      if (done || (earliest !== undefined && value.atMs >= earliest.atMs)) continue
      earliest = value
      source = index
    }
    const next = iterators[source]
    if (earliest === undefined || next === undefined) return
    yield earliest
    heads[source] = await next.next()
  }
}

const WRITE_CHARS = 65_536
/** Small, because many files are read at the same time. */
const READ_BYTES = 8_192

/**
 * A temporary file of records, which are plain data. It has no name, so the system deletes it at
 * the latest when this process ends.
 */
class RecordFile<Item> {
  readonly #file: FileHandle

  static async create<Item>(): Promise<RecordFile<Item>> {
    const path = join(tmpdir(), `weir-${randomUUID()}`)
    const file = await open(path, 'wx+', 0o600)
    await unlink(path)
    return new RecordFile<Item>(file)
  }

  private constructor(file: FileHandle) {
    this.#file = file
  }

  async append(items: Iterable<Item> | AsyncIterable<Item>): Promise<void> {
    let text = ''
    for await (const item of items) {
      text += `${JSON.stringify(item)}\n`
      if (text.length < WRITE_CHARS) continue
      await this.#file.appendFile(text)
      text = ''
    }
    await this.#file.appendFile(text)
  }

  async *read(): AsyncGenerator<Item> {
    for await (const lines of splitLines(this.#blocks())) {
      for (const { text } of lines) yield JSON.parse(text)
    }
  }

  close(): Promise<void> {
    return this.#file.close()
  }

  /** A stream would close the file at its end. */
  async *#blocks(): AsyncGenerator<string> {
    const decoder = new StringDecoder()
    const buffer = Buffer.allocUnsafe(READ_BYTES)
    for (let position = 0; ;) {
      const { bytesRead } = await this.#file.read(buffer, 0, READ_BYTES, position)
      if (bytesRead === 0) return
      position += bytesRead
      yield decoder.write(buffer.subarray(0, bytesRead))
    }
  }
}
