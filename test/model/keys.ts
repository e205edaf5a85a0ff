import type { EnvoyRequest, Subject } from './client.ts'
import { KeyModel, type KeyStep } from './key-model.ts'
import type { Limit } from './limit.ts'
import type { Costs } from './reservation-model.ts'
import type { RuleDefinition } from './rules.ts'
import type { Check, EnvoyCall, Part, Settlement } from './sequence.ts'

/** The keys of one sequence: how requests name them, and their models. */
export class Keys {
  readonly subjects: readonly Subject[]
  /** The limits in requests, and those set at run time. Only sequences with one key have them. */
  sent: readonly Limit[] | undefined
  set: readonly Limit[] | undefined
  readonly #models: readonly KeyModel[]

  constructor(rules: readonly RuleDefinition[], prefix: string) {
    this.subjects = rules.map(({ name }, key) => ({ rule: name, key: `${prefix}-${key}` }))
    this.#models = rules.map((rule) => new KeyModel(rule))
  }

  get count(): number {
    return this.subjects.length
  }

  get sentIfApplied(): readonly Limit[] | undefined {
    return this.set === undefined ? this.sent : undefined
  }

  subjectOf(key: number): Subject {
    return this.subjects[key] as Subject
  }

  stepOf({ key, cost }: Part, region: string): KeyStep {
    const model = this.#models[key] as KeyModel
    return { key: model, limits: this.set ?? this.sent ?? model.rule.limits, cost, region }
  }

  namedBodyOf({ key, cost }: Part): object {
    return { ...this.subjectOf(key), cost, limits: this.sent }
  }

  bodyOf({ form, parts, maxWaitMs }: Check): object {
    const bodies = parts.map((part) => this.namedBodyOf(part))
    if (form === 'named') return { ...bodies[0], maxWaitMs }
    if (form === 'all') return { all: bodies, maxWaitMs }
    const entries = parts.map(({ key }) => this.subjectOf(key)).map(({ rule, key }) => [rule, key])
    return { descriptors: Object.fromEntries(entries), cost: parts[0]?.cost, maxWaitMs }
  }

  requestOf({ descriptors, hits }: EnvoyCall): EnvoyRequest {
    return {
      domain: 'model',
      hitsAddend: hits,
      descriptors: descriptors.map(({ keys, hits: hitsAddend, isRefund = false }) => {
        const entries = keys
          .map((key) => this.subjectOf(key))
          .map(({ rule, key }) => ({ key: rule, value: key }))
        return { entries, hitsAddend, isNegativeHits: isRefund }
      }),
    }
  }

  /** Names only rules that the reservation has. Without any, the cost is 0. */
  costsOf({ cost }: Settlement, reserved: readonly KeyStep[]): Costs {
    if (typeof cost === 'number') return cost
    const named = cost.map((part) => [this.subjectOf(part.key).rule, part.cost] as const)
    const costs = named.filter(([name]) => reserved.some(({ key }) => key.rule.name === name))
    return costs.length === 0 ? 0 : new Map(costs)
  }
}
