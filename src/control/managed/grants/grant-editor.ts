import { ENTRY_TOMBSTONE_MS } from '../../../../cluster/entries/resource-limits.ts'
import type { Acknowledgement, ConditionalChange, EntryWrite } from '../../store/entry-store.ts'
import type { EditOptions } from '../limit-editor.ts'
import type { ManagedLimits } from '../managed-limits.ts'
import { findKeyWarning } from '../views/limit-view.ts'
import {
  entryIdOf,
  type Grant,
  type GrantName,
  grantText,
  parseGrant,
  targetOfGrant,
} from './grant.ts'
import {
  findGrantPeriod,
  type GrantDriver,
  type GrantRequest,
  type RefusedGrant,
  refusal,
} from './grant-period.ts'
import { describeAmount, describeGrant, endOf, type GrantView, grantViewOf } from './grant-view.ts'

/** Including those that have ended and are still kept. */
const GRANTS_MAX = 500_000
/** How long a grant is kept after its period, so that a repetition grants nothing. */
const KEPT_MS = ENTRY_TOMBSTONE_MS
/** A new grant removes this many old ones. If there are fewer, the next search waits for the pause. */
const SWEPT_MAX = 1_000
const SWEEP_PAUSE_MS = 3_600_000

export interface EditedGrant {
  readonly type: 'edited'
  /** Absent after a dry run that would change it. */
  readonly grant?: GrantView
  /** Empty if the call is a repetition. */
  readonly changes: readonly string[]
  readonly warnings: readonly string[]
  readonly acknowledgement?: Omit<Acknowledgement, 'writes'>
}

type Result = EditedGrant | RefusedGrant

/** What to store, or the stored grant if nothing changes. */
interface NextGrant {
  readonly grant: Grant
  readonly warnings?: readonly string[]
}

/** Gives and revokes grants. Each call may be repeated, at any node. */
export class GrantEditor {
  readonly #limits: ManagedLimits
  readonly #driver: GrantDriver
  #nextSweepMs = 0

  constructor(limits: ManagedLimits, driver: GrantDriver) {
    this.#limits = limits
    this.#driver = driver
  }

  async grant(request: GrantRequest, options: EditOptions): Promise<Result> {
    if (!options.isDryRun) await this.#sweep()
    return this.#edit(request, options, (known) => {
      return known === undefined ? this.#create(request) : this.#repeat(known, request)
    })
  }

  revoke(name: GrantName, options: EditOptions): Promise<Result> {
    return this.#edit(name, options, (known) => {
      if (known !== undefined) return { grant: known.revoked ? known : { ...known, revoked: true } }
      return refusal(
        'grant_not_found',
        `there is no ${describeGrant(name)}: "weir limits grants" lists them`,
      )
    })
  }

  async #create(request: GrantRequest): Promise<NextGrant | RefusedGrant> {
    const limits = this.#limits
    if (limits.grants.all.size >= GRANTS_MAX) {
      const detail = `there are ${GRANTS_MAX} grants, including those that ended in the last 90 days: raise the limits of a tier instead`
      return refusal('too_many_entries', detail)
    }
    const period = await findGrantPeriod(this.#driver, request)
    if ('code' in period) return period
    const { id, rule, key, amount } = request
    const ofKey = limits.hashesKeys
      ? {
          key_hash: limits.ids.hashOf(
            limits.ids.idOf(targetOfGrant(request), limits.rule(request.rule)),
          ),
        }
      : { key }
    const expires = new Date(period.endMs).toISOString()
    return {
      grant: { id, rule, ...ofKey, amount, per: period.per, expires },
      warnings: period.warnings.concat(findKeyWarning({ rule, key, limits: 'unlimited' }) ?? []),
    }
  }

  #repeat(grant: Grant, request: GrantRequest): NextGrant | RefusedGrant {
    const { amount, per = grant.per } = request
    const name = describeGrant(request)
    const fix = 'use another id for a further grant'
    if (amount !== grant.amount || per !== grant.per)
      return refusal(
        'grant_exists',
        `${name} exists already, with ${describeAmount(grant)}: ${fix}`,
      )
    if (grant.revoked) return { grant, warnings: [`${name} is revoked: ${fix}`] }
    const limits = this.#limits
    const end = endOf(grant, this.#entryIdOf(request), limits)
    const hasEnded = Date.parse(end) <= limits.nowMs()
    return { grant, warnings: hasEnded ? [`${name} ended at ${end}: ${fix}`] : [] }
  }

  /** A grant may be stored under another spelling of its key, like limits: see `StoredIds`. */
  #entryIdOf(name: GrantName): string {
    const { grants, ids } = this.#limits
    const ofKey = name.key === undefined ? [] : grants.rules.get(name.rule)?.list(name.key)
    const stored = ofKey?.find(({ grant }) => grant.id.normalize() === name.id.normalize())
    return stored?.entryId ?? entryIdOf(name, this.#limits.rule(name.rule), ids)
  }

  /** `decide` is called again if another node changes the grant before the result is stored. */
  #edit(
    name: GrantName,
    { author, reason = '', isDryRun, ...options }: EditOptions,
    decide: (known?: Grant) => NextGrant | RefusedGrant | Promise<NextGrant | RefusedGrant>,
  ): Promise<Result> {
    const { store, edits } = this.#limits
    const id = this.#entryIdOf(name)
    return edits.run(id, async (): Promise<Result> => {
      if (!store.isComplete)
        return refusal(
          'cluster_not_ready',
          'this node may lack grants of its peers: ask another one',
        )
      for (;;) {
        const current = store.get(id)
        const known = parseGrant(current?.value)
        const next = await decide(known)
        if ('code' in next) return next
        const { grant, warnings = [] } = next
        const edited = { type: 'edited', warnings } as const
        const viewOf = (write: EntryWrite) => grantViewOf(grant, write, this.#limits)
        if (current !== undefined && grant === known) {
          const acknowledgement = { isReplicated: store.isConfirmed(current), missing: [] }
          return { ...edited, changes: [], grant: viewOf(current), acknowledgement }
        }
        const action = grant.revoked ? 'revoked' : 'added'
        const changes = [`${describeGrant(name)} is ${action}: ${describeAmount(grant)}`]
        if (isDryRun) return { ...edited, changes }
        const change = { id, value: grantText(grant), replaces: current?.stamp ?? null }
        const { writes, ...acknowledgement } = await store.write(
          [change],
          { author, reason },
          options,
        )
        if (writes[0]) return { ...edited, changes, grant: viewOf(writes[0]), acknowledgement }
      }
    })
  }

  async #sweep(): Promise<void> {
    const { store, grants, book } = this.#limits
    const nowMs = this.#limits.nowMs()
    if (nowMs < this.#nextSweepMs) return
    this.#nextSweepMs = nowMs + SWEEP_PAUSE_MS
    const removals: ConditionalChange[] = []
    const billed = book.definitions.filter((rule) => rule.billingDay).map(({ name }) => name)
    for (const { entryId: id, grant, expiresMs, latestEndMs } of grants.all.values()) {
      if (nowMs < (billed.includes(grant.rule) ? latestEndMs : expiresMs) + KEPT_MS) continue
      removals.push({ id, value: null, replaces: store.get(id)?.stamp ?? null })
      if (removals.length === SWEPT_MAX) break
    }
    if (removals.length === 0) return
    await store.write(removals, { author: '', reason: 'the grant ended 90 days ago' })
    if (removals.length === SWEPT_MAX) this.#nextSweepMs = nowMs
  }
}
