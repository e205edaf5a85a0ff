import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pino } from 'pino'
import {
  type RulesReadOptions,
  RulesReloader,
  readFirstRules,
} from '../../src/control/reload/rules-reloader.ts'
import type { EnvoyLimits } from '../../src/protocols/envoy/envoy-limits.ts'
import type { Descriptor, RateLimitUnit } from '../../src/protocols/envoy/protocol.ts'
import { configOptions, readEnvoySettings } from '../../src/protocols/envoy/settings.ts'
import type { RuleBook } from '../../src/rules/book/rule-book.ts'
import { loadConfig } from '../../src/rules/envoy/load-config.ts'
import { renderRules } from '../../src/rules/envoy/render-rules.ts'
import { parseRules } from '../../src/rules/loading/load.ts'
import { RulesError } from '../../src/rules/loading/rules-error.ts'
import { createMetrics, type Metrics } from '../../src/telemetry/metrics/metrics.ts'
import { MemoryNode } from '../support/in-process/memory-node.ts'
import { memoryLimits } from '../support/limits/memory-limits.ts'

/** The recorded answers of envoyproxy/ratelimit. */
export interface RlsCases {
  /** Environment variables by name. */
  readonly settings: Readonly<Record<string, Readonly<Record<string, string>>>>
  /** The text of a file by name. */
  readonly configs: Readonly<Record<string, string>>
  readonly cases: readonly RlsCase[]
}

export interface RlsCase {
  readonly id: string
  readonly title: string
  /** A name in `configs`, or the text of each file. */
  readonly config: string | Readonly<Record<string, string>>
  readonly settings?: string
  /** Begins just after a full second or minute. */
  readonly start?: 'second' | 'minute'
  /** False if the first configuration was refused. */
  readonly start_accepted?: boolean
  readonly steps: readonly RlsStep[]
}

export interface RlsStep {
  readonly call?: RecordedCall
  /** The same call so often. */
  readonly times?: number
  /** One for each call. */
  readonly answers?: readonly RecordedAnswer[]
  /** Answers that a sensible service would give instead. */
  readonly better?: readonly RecordedAnswer[]
  /** Files to write, or to remove if null, and whether the configuration was then taken. */
  readonly files?: Readonly<Record<string, string | null>>
  readonly loaded?: boolean
  readonly better_loaded?: boolean
  /** Waits for the next second. */
  readonly next?: 'second'
  /** Steps that need a connection. */
  readonly raw?: { readonly method?: string; readonly base64?: string }
  readonly http?: {
    readonly method?: string
    readonly path: string
    readonly body?: object | string
  }
  readonly health?: string
  readonly answer?: object
  readonly metrics?: string
  readonly counters?: Readonly<Record<string, number>>
}

type RecordedText = string | readonly ['repeat', string, number]

interface RecordedCall {
  readonly domain: string
  readonly hits_addend?: number
  readonly descriptors: readonly {
    readonly entries: readonly (readonly [key: RecordedText, value: RecordedText])[]
    readonly limit?: { readonly requests_per_unit: number; readonly unit: RateLimitUnit }
    readonly hits_addend?: number | string
    readonly is_negative_hits?: boolean
  }[]
}

export interface RecordedAnswer {
  readonly error?: string
  readonly code?: string
  readonly statuses?: readonly RecordedStatus[]
  readonly response_headers?: readonly (readonly [string, string])[]
  readonly dynamic_metadata?: object
}

interface RecordedStatus {
  readonly code: string
  readonly limit?: object
  readonly remaining: number
  /** The range of whole seconds. */
  readonly reset_s?: readonly [number, number]
}

const START_MS = Date.parse('2026-12-20T10:20:30.400Z')
const MINUTE_MS = 60_000
const SECOND_MS = 1_000

/** A node in virtual time with a folder of files, without a listener. */
export class RlsWorld {
  readonly #folder: string
  readonly #node: MemoryNode
  readonly #reloader: RulesReloader
  readonly #metrics: Metrics
  readonly service: EnvoyLimits

  private constructor(
    folder: string,
    node: MemoryNode,
    reloader: RulesReloader,
    metrics: Metrics,
    service: EnvoyLimits,
  ) {
    this.#folder = folder
    this.#node = node
    this.#reloader = reloader
    this.#metrics = metrics
    this.service = service
  }

  static async of(
    { config, start }: Pick<RlsCase, 'config' | 'start'>,
    { configs }: Pick<RlsCases, 'configs'>,
    variables: Readonly<Record<string, string>>,
    isConverted = false,
  ): Promise<RlsWorld> {
    const folder = mkdtempSync(join(tmpdir(), 'weir-rls-'))
    const files = typeof config === 'string' ? { 'config.yaml': configs[config] ?? '' } : config
    for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text)
    const settings = readEnvoySettings(variables)
    const readOptions: RulesReadOptions = {
      clock: { nowMs: () => START_MS },
      log: pino({ level: 'silent' }),
      mode: undefined,
      envoy: { path: folder, ...configOptions(settings) },
    }
    const book = isConverted ? await convert(folder) : (await readFirstRules([], readOptions)).book
    const metrics = createMetrics({ book })
    const node = new MemoryNode(book, { metrics })
    const startMs = start === 'minute' ? Math.ceil(START_MS / MINUTE_MS) * MINUTE_MS : START_MS
    node.nowMs = startMs
    const reloader = new RulesReloader(
      {
        driver: node.driver,
        status: node.status,
        timeline: node.timeline,
        metrics,
        limits: memoryLimits(node),
      },
      [],
      readOptions,
    )
    return new RlsWorld(folder, node, reloader, metrics, node.envoyLimits(variables))
  }

  close(): void {
    rmSync(this.#folder, { recursive: true })
  }

  waitForNextSecond(): void {
    this.#node.nowMs = (Math.floor(this.#node.nowMs / SECOND_MS) + 1) * SECOND_MS
  }

  /** The counts of limits above 0, such as `shop.user.total_hits`. */
  async counters(): Promise<Record<string, number>> {
    const counters: Record<string, number> = {}
    for (const { name, samples } of await this.#metrics.list()) {
      const [, count] = /^ratelimit_service_rate_limit_(\w+)$/.exec(name) ?? []
      for (const { labels, value } of count === undefined ? [] : samples) {
        const parts = [labels.domain, labels.key1, labels.key2, count]
        if (value > 0) counters[parts.filter((part) => part !== undefined).join('.')] = value
      }
    }
    return counters
  }

  /** Returns whether the node has taken the configuration. */
  async write(files: Readonly<Record<string, string | null>>): Promise<boolean> {
    for (const [name, text] of Object.entries(files)) {
      if (text === null) rmSync(join(this.#folder, name))
      else writeFileSync(join(this.#folder, name), text)
    }
    try {
      await this.#reloader.reload()
      return true
    } catch (error) {
      if (error instanceof RulesError) return false
      throw error
    }
  }

  async ask({ domain, hits_addend: hitsAddend = 0, descriptors }: RecordedCall) {
    const answer = await this.service.shouldRateLimit({
      domain,
      hitsAddend,
      descriptors: descriptors.map(
        ({ entries, limit, hits_addend: hits, is_negative_hits: isNegativeHits }): Descriptor => ({
          entries: entries.map(([key, value]) => ({ key: textOf(key), value: textOf(value) })),
          limit: limit && { requestsPerUnit: limit.requests_per_unit, unit: limit.unit },
          hitsAddend: hits === undefined ? undefined : Number(hits),
          isNegativeHits,
        }),
      ),
    })
    return toRecorded(answer)
  }
}

/** The rules that `weir rules convert` prints. */
async function convert(folder: string): Promise<RuleBook> {
  const { shape } = await loadConfig(folder, { mergesDomains: false })
  return parseRules(renderRules(shape), 'rules.yaml')
}

export function textOf(text: RecordedText): string {
  return typeof text === 'string' ? text : text[1].repeat(text[2])
}

type Answer = Awaited<ReturnType<EnvoyLimits['shouldRateLimit']>>

/** The answer in the form of the records. Times to a reset are numbers there, not ranges. */
function toRecorded(answer: Answer): object {
  if ('error' in answer) return { error: answer.error }
  const { overallCode, statuses, responseHeadersToAdd: headers, dynamicMetadata } = answer
  return {
    code: overallCode,
    statuses: statuses.map(({ code, currentLimit, limitRemaining, durationUntilResetMs }) => ({
      code,
      ...(currentLimit && {
        limit: {
          ...(currentLimit.name !== undefined && { name: currentLimit.name }),
          requests_per_unit: currentLimit.requestsPerUnit,
          unit: currentLimit.unit,
        },
      }),
      remaining: limitRemaining,
      ...(durationUntilResetMs !== undefined && { reset_s: durationUntilResetMs / SECOND_MS }),
    })),
    ...(headers.length > 0 && { response_headers: headers.map(({ key, value }) => [key, value]) }),
    ...(dynamicMetadata && { dynamic_metadata: dynamicMetadata }),
  }
}
