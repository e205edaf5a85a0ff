import { GrantEditor } from '../../../src/control/managed/grants/grant-editor.ts'
import { LimitEditor } from '../../../src/control/managed/limit-editor.ts'
import { targetOf } from '../../../src/control/managed/limit-entry.ts'
import { RolloutEditor } from '../../../src/control/rollouts/rollout-editor.ts'
import { REVIEW_MS } from '../../../src/control/rollouts/trial/trial-reviewer.ts'
import type { MemoryCluster } from '../../support/in-process/memory-cluster.ts'
import type { LimitSources } from './limit-sources.ts'
import { type Change, GRANTED, type Limits, LOWERED_SHARE, rulesOf } from './sequence.ts'

const OPTIONS = { author: '' }
const ORDER_MS = 3_600_000
const REPORT_MS = 500
const SUSPENSION_MS = 1_200
const REPORTS_MAX = 20
/** Until all nodes have a change. */
const SPREAD_MS = 20

type Target = { readonly rule: string; readonly key?: string } | { readonly tier: string }

/** Makes the changes of a sequence in the cluster. Its methods return an error, if there is one. */
export class Operator {
  readonly #cluster: MemoryCluster
  readonly #sources: LimitSources
  readonly #key: string
  /** The id of the last rollout of each tier. */
  readonly #ids = new Map<string, string>()
  #grants = 0

  constructor(cluster: MemoryCluster, sources: LimitSources, key: string) {
    this.#cluster = cluster
    this.#sources = sources
    this.#key = key
  }

  /** The sources have the change already. */
  async change(change: Change): Promise<string | undefined> {
    switch (change.action) {
      case 'file':
      case 'override':
      case 'toggle':
        return void (await this.#cluster.reload(rulesOf(this.#sources.file, this.#key)))
      case 'suspend':
        return this.#suspend(change)
      case 'set key':
        return this.#set({ rule: 'main', key: this.#key }, change.limits, change.node)
      case 'set rule':
        return this.#setRule(change.limits, change.node)
      case 'rollout':
        return this.#startRollout(change.limits, change.node)
      case 'promote':
      case 'abort':
        return this.#endRollout(change.action, change.node)
      case 'grant':
      case 'revoke':
        return this.#editGrant(change.action, change.node)
      case 'lower':
        return this.#lower(change.node)
      case 'restore':
        return void (await this.#order('ended', ORDER_MS, change.node))
      default:
        return undefined
    }
  }

  get #target(): Target {
    const { file, tier } = this.#sources
    return file.properties.tier === undefined ? { rule: 'main' } : { tier }
  }

  async #set(target: Target, limits: Limits | undefined, node: number) {
    const managed = this.#cluster.node(node).control.limits
    const editor = new LimitEditor(managed)
    const edited = await this.#cluster.until(
      limits === undefined
        ? editor.remove(managed.idOf(targetOf({ ...target, limits: 'unlimited' })), OPTIONS)
        : editor.set({ ...target, limits }, OPTIONS),
    )
    return edited.type === 'refused' ? edited.detail : undefined
  }

  async #editGrant(action: 'grant' | 'revoke', node: number): Promise<string | undefined> {
    const { control, driver } = this.#cluster.node(node)
    const { tier, sent: limits } = this.#sources
    if (action === 'grant') this.#grants += 1
    const grant = { id: `${this.#grants}`, rule: 'main', key: this.#key, amount: GRANTED }
    const plan = { limits, descriptors: { plan: tier, since: '2026-05-20' } }
    const editor = new GrantEditor(control.limits, driver)
    const edited = await this.#cluster.until(editor[action]({ ...grant, ...plan }, OPTIONS))
    return edited.type === 'refused' ? edited.detail : undefined
  }

  /** New limits end a rollout at its next review. Until then, no other one can start. */
  async #setRule(limits: Limits | undefined, node: number): Promise<string | undefined> {
    const error = await this.#set(this.#target, limits, node)
    if (this.#ids.has(this.#sources.tier)) await this.#cluster.pause(2 * REVIEW_MS)
    return error
  }

  async #suspend({ what, as }: Change & { action: 'suspend' }): Promise<string | undefined> {
    const { file, ofKey } = this.#sources
    const limits = (as === 'blocked' ? [{ rate: '0/s' }] : 'unlimited') as Limits
    const key = { rule: 'main', key: this.#key }
    if (what === 'key') {
      const error = await this.#set(key, limits, 0)
      await this.#cluster.pause(SUSPENSION_MS)
      return error ?? this.#set(key, as === 'blocked' ? undefined : ofKey, 0)
    }
    const off = { ...file, properties: { ...file.properties, mode: 'off' as 'shadow' } }
    const suspended = as === 'off' ? off : { ...file, limits: { free: limits, pro: limits } }
    await this.#cluster.reload(rulesOf(suspended, this.#key))
    await this.#cluster.pause(SUSPENSION_MS)
    return void (await this.#cluster.reload(rulesOf(file, this.#key)))
  }

  #rolloutEditor(node: number): RolloutEditor {
    const { limits, rollouts } = this.#cluster.node(node).control
    return new RolloutEditor(limits, rollouts)
  }

  /** Starts it again until the key is one of the tenth that has the new limits. */
  async #startRollout(limits: Limits, node: number): Promise<string | undefined> {
    const { tier } = this.#sources
    for (;;) {
      const started = await this.#cluster.until(
        this.#rolloutEditor(node).start({ ...this.#target, limits }, OPTIONS),
      )
      if (started.type === 'refused') return started.detail
      this.#ids.set(tier, started.rollout?.id ?? '')
      await this.#cluster.pause(SPREAD_MS)
      const inspection = this.#cluster
        .node(node)
        .status.inspect('main', this.#key, (name) => (name === 'plan' ? tier : undefined))
      const rollout = 'rollout' in inspection ? inspection.rollout : undefined
      if (rollout === undefined) return 'the rollout has no effect'
      if (rollout.canary) return undefined
      const error = await this.#endRollout('abort', node)
      if (error !== undefined) return error
    }
  }

  async #endRollout(how: 'promote' | 'abort', node: number): Promise<string | undefined> {
    const id = this.#ids.get(this.#sources.tier) ?? ''
    const ended = await this.#cluster.until(this.#rolloutEditor(node)[how](id, OPTIONS))
    if (ended.type === 'refused') return ended.detail
    return undefined
  }

  /** Reports errors until the rule has its least share, and freezes it there. */
  async #lower(node: number): Promise<string | undefined> {
    const { adaptiveLimits } = this.#cluster.node(node).control
    await this.#order('ended', 0, node)
    for (let reports = 0; reports < REPORTS_MAX; reports++) {
      adaptiveLimits.report({ rule: 'main', requests: [{ latencyMs: 1, count: 50, errors: 50 }] })
      await this.#cluster.pause(REPORT_MS)
      if (adaptiveLimits.list()[0]?.percent !== 100 * LOWERED_SHARE) continue
      return void (await this.#order('frozen', ORDER_MS, node))
    }
    return 'reports of errors do not lower the rule'
  }

  #order(type: 'frozen' | 'ended', forMs: number, node: number): Promise<unknown> {
    return this.#cluster.until(
      this.#cluster.node(node).control.adaptiveLimits.hold('main', type, forMs),
    )
  }
}
