import { setImmediate } from 'node:timers/promises'
import type { Logger } from 'pino'
import type { RuleBook, WholeMode } from '../../rules/book/rule-book.ts'
import type { ConfigOrigin, ConfigSource } from '../../rules/envoy/config-source.ts'
import { parseRulesValue } from '../../rules/loading/load.ts'
import { loadInBackground } from '../../rules/loading/load-in-background.ts'
import { RulesError } from '../../rules/loading/rules-error.ts'
import type { WarningListener } from '../../rules/loading/warning-listener.ts'
import { differences } from '../../rules/rules-diff.ts'
import type { Driver } from '../../runtime/driver.ts'
import type { Status } from '../../runtime/status/status.ts'
import type { Clock } from '../../runtime/timing/clock.ts'
import type { Metrics } from '../../telemetry/metrics/metrics.ts'
import type { Timeline } from '../../telemetry/timeline/timeline.ts'

/**
 * Path or text of a rules file, a list of rules, or an object with the structure of a rules file.
 */
export type RulesSource = string | object

/** The result of a reload. */
export interface Reloaded {
  /** Hash of the rules. Equal rules have equal versions. */
  readonly version: string
  /** One line for each change, as in `weir rules diff`. Empty if nothing has changed. */
  readonly differences: readonly string[]
}

export interface RulesReadOptions {
  readonly clock: Clock
  /** Gets a warning for each part of the rules that is valid but has no effect. */
  readonly log: Logger
  readonly mode: WholeMode | undefined
  /** The configuration of envoyproxy/ratelimit, whose limits become further rules. */
  readonly envoy?: EnvoyConfig | undefined
}

export interface EnvoyConfig extends ConfigOrigin {
  /** Whether the node also starts if they are not valid. */
  readonly canStartRefused?: boolean
}

/** The rules of a node that starts, and how it reads the next ones. */
export interface FirstRules {
  readonly book: RuleBook
  readonly readOptions: RulesReadOptions
}

/** Like `readRuleBook`, for a node that starts. */
export async function readFirstRules(
  rules: RulesSource,
  readOptions: RulesReadOptions,
): Promise<FirstRules> {
  const { envoy, log } = readOptions
  try {
    return { book: await readRuleBook(rules, readOptions), readOptions }
  } catch (error) {
    if (!(error instanceof RulesError) || envoy?.canStartRefused !== true) throw error
    const problems = error.message.split('\n')
    const message = 'the limits for gateways are not valid: calls get an error until they are'
    log.error({ event: 'rules_refused', file: envoy.path, problems }, message)
    const withoutLimits = { ...readOptions, envoy: { ...envoy, received: null } }
    const book = await readRuleBook(rules, withoutLimits)
    return { book, readOptions: envoy.received === undefined ? readOptions : withoutLimits }
  }
}

function isEmptyList(rules: RulesSource): boolean {
  return Array.isArray(rules) && rules.length === 0
}

/**
 * `rules` can be an empty list if there is a configuration for gateways.
 *
 * @throws RulesError
 */
export async function readRuleBook(
  rules: RulesSource,
  { clock, log, mode, envoy }: RulesReadOptions,
): Promise<RuleBook> {
  const listener: WarningListener = {
    nowMs: clock.nowMs(),
    onWarning: ({ place, code, message }) => {
      log.warn({ event: 'rules_warning', place, code }, message)
    },
  }
  const read = () => {
    return typeof rules === 'string'
      ? loadInBackground(rules, listener)
      : parseRulesValue(rules, listener)
  }
  const readWithEnvoyRules = async (config: EnvoyConfig) => {
    // Loaded on demand, because most nodes have no such configuration.
    const { addEnvoyRules, NO_RULES } = await import('../../rules/envoy/envoy-rules.ts')
    const own = isEmptyList(rules) ? NO_RULES : await read()
    return config.received === null ? own : addEnvoyRules(own, config, listener)
  }
  const book = envoy === undefined ? await read() : await readWithEnvoyRules(envoy)
  return mode === undefined ? book : book.inMode(mode)
}

/** The rules of the file, to which the limits that are set at run time are added. */
interface FileLimits {
  readonly file: RuleBook
  /** Resolves when the new rules are in force. */
  changeFile(book: RuleBook): Promise<void>
}

export interface RulesReloaderDependencies {
  readonly driver: Pick<Driver, 'name' | 'timeMs'>
  readonly status: Pick<Status, 'setRulesError'>
  readonly timeline: Timeline
  readonly metrics: Metrics
  /** Merges the rules of the file with what operators have set at run time. */
  readonly limits: FileLimits
}

/** Reloads rules. Reloads run one after another, so the last call determines the rules. */
export class RulesReloader {
  readonly #dependencies: RulesReloaderDependencies
  #readOptions: RulesReadOptions
  #source: RulesSource
  #lastReload: Promise<unknown> = Promise.resolve()

  constructor(
    dependencies: RulesReloaderDependencies,
    rules: RulesSource,
    readOptions: RulesReadOptions,
  ) {
    this.#dependencies = dependencies
    this.#source = rules
    this.#readOptions = readOptions
  }

  /** The source of the last successful reload. */
  get source(): RulesSource {
    return this.#source
  }

  /** For a next run within the process. Its files may have changed, and a server of limits may be down. */
  get inForce(): FirstRules {
    return { book: this.#dependencies.limits.file, readOptions: this.#readOptions }
  }

  /** Default for `rules`: `source`. */
  reload(rules?: RulesSource): Promise<Reloaded> {
    return this.#enqueue(() => this.#read(rules ?? this.#source, this.#readOptions))
  }

  /** Replaces the limits for gateways by those that a server has sent. */
  receive(received: readonly ConfigSource[]): Promise<Reloaded> {
    return this.#enqueue(() => {
      const { envoy, ...others } = this.#readOptions
      return this.#read(this.#source, { ...others, envoy: envoy && { ...envoy, received } })
    })
  }

  #enqueue(read: () => Promise<Reloaded>): Promise<Reloaded> {
    const reloaded = this.#lastReload.then(read)
    this.#lastReload = reloaded.catch(() => undefined)
    return reloaded
  }

  async #read(rules: RulesSource, readOptions: RulesReadOptions): Promise<Reloaded> {
    const { driver, status, timeline, metrics, limits: fileLimits } = this.#dependencies
    const { name } = driver
    try {
      const book = await readRuleBook(rules, readOptions)
      // With thousands of overrides, each step takes some milliseconds. Between them, the node
      // answers checks.
      await setImmediate()
      const { definition, version } = fileLimits.file
      const changes = differences(definition, book.definition)
      // `0/s` and `0/month` have the same version, and so have exact paths and default ones.
      const isChanged = book.version !== version || changes.length > 0
      const limits = book.definition.descriptorLimits
      if (changes.length === 0 && definition.descriptorLimits?.version !== limits?.version)
        changes.push('descriptors have other names or replace other limits')
      await setImmediate()
      if (isChanged) await fileLimits.changeFile(book)
      status.setRulesError(null)
      timeline.end('rules_refused', name, driver.timeMs())
      timeline.add({ type: 'rules', name: '', detail: book.version }, driver.timeMs())
      this.#source = rules
      this.#readOptions = readOptions
      metrics.countReload(isChanged ? 'changed' : 'unchanged')
      return { version: book.version, differences: changes }
    } catch (error) {
      metrics.countReload('refused')
      const message = error instanceof Error ? error.message : String(error)
      status.setRulesError(message)
      const [detail = ''] = message.split('\n')
      timeline.add({ type: 'rules_refused', name, detail }, driver.timeMs())
      throw error
    }
  }
}
