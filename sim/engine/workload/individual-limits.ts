import type { NodeId } from '../../../crdt/node-id.ts'
import type { CheckRequest } from '../../../src/core/limiter/check.ts'
import type { LimitPolicy, Rule } from '../../../src/core/limiter/policy.ts'
import { limitsName } from '../../../src/core/limiter/tables/limits-name.ts'
import type { RolloutRunner, RolloutStart } from '../host/rollout-runner.ts'
import { getOrCreate } from '../maps.ts'
import { keyWithoutRegion } from '../regions.ts'
import type { RuleChange } from './operator-changes.ts'

/**
 * From `atMs` on, checks of a key have other limits. `rule`: those of the rule again. `blocked`: a
 * limit of 0. Then no check reaches a node, because `src/runtime/checks/rule-evaluator.ts` answers it.
 * The rule must have `acceptsLimits`. Times count from when the cluster is ready.
 */
export interface LimitChange {
  readonly atMs: number
  readonly rule: string
  readonly key: string
  readonly limits: readonly LimitPolicy[] | 'rule' | 'blocked'
}

interface LimitSources {
  readonly limitChanges?: readonly LimitChange[]
  readonly ruleChanges?: readonly RuleChange[]
  readonly rollouts?: readonly RolloutStart[]
}

/** All limits that keys of a rule have instead of its first ones. */
export function individualPolicies(
  { limitChanges = [], ruleChanges = [], rollouts = [] }: LimitSources,
  rule: string,
): readonly LimitPolicy[] {
  const ofRules = ruleChanges.map(({ rule: { name, limits } }) => ({ rule: name, limits }))
  return [...limitChanges, ...ofRules, ...rollouts].flatMap((change) => {
    return change.rule === rule && typeof change.limits !== 'string' ? change.limits : []
  })
}

/** The limits that keys of a simulation have instead of those of their rule. */
export class IndividualLimits {
  readonly #byKey = new Map<string, LimitChange['limits']>()
  /** By the name of the rule together with the limits, which forwarded checks contain. */
  readonly #byName = new Map<string, readonly LimitPolicy[]>()

  /** By node: the limits of the rules that have changed there. */
  readonly #ofRules = new Map<NodeId, Map<string, readonly LimitPolicy[]>>()

  /** Whether any key has had such limits, or any rule has changed. */
  get areUsed(): boolean {
    return this.#byName.size + this.#ofRules.size > 0
  }

  changeRule(node: NodeId, { name, limits }: Rule): void {
    getOrCreate(this.#ofRules, node, () => new Map()).set(name, limits)
  }

  /** The limits of a rule at a node. Undefined if the rule has not changed there. */
  ofRule(node: NodeId, rule: string): readonly LimitPolicy[] | undefined {
    return this.#ofRules.get(node)?.get(rule)
  }

  change({ rule, key, limits }: LimitChange): void {
    const known = typeof limits === 'string' ? limits : this.#known(rule, limits)
    this.#byKey.set(`${rule}/${key}`, known)
  }

  #known(rule: string, limits: readonly LimitPolicy[]): readonly LimitPolicy[] {
    return getOrCreate(this.#byName, limitsName(rule, limits), () => limits)
  }

  /** Whether a key has had limits of its own, and not only those of a rollout. */
  hasOwn({ rule, key }: CheckRequest): boolean {
    return this.#byKey.has(`${rule}/${keyWithoutRegion(key)}`)
  }

  /** The limits in the name of a forwarded check. Equal limits are the same object. */
  named(name: string): readonly LimitPolicy[] | undefined {
    return this.#byName.get(name)
  }

  /**
   * A check with the limits that its key has now. Undefined if the key is blocked. `rollouts`: those
   * of the node that gets the check. They do not change keys with limits of their own.
   */
  addTo(
    request: CheckRequest,
    rollouts: Pick<RolloutRunner, 'limitsOf'> | undefined,
  ): CheckRequest | undefined {
    if (this.#byKey.size === 0 && rollouts === undefined) return request
    const own = this.#byKey.get(`${request.rule}/${request.key}`) ?? 'rule'
    if (own === 'blocked') return undefined
    if (own !== 'rule') return { ...request, limits: own }
    const limits = rollouts?.limitsOf(request)
    return limits === undefined
      ? request
      : { ...request, limits: this.#known(request.rule, limits) }
  }

  /** A correction uses the present limits, too. Tokens can return to a blocked key. */
  addToCorrection(
    request: CheckRequest,
    rollouts: Pick<RolloutRunner, 'limitsOf'> | undefined,
  ): CheckRequest {
    const plain = { ...request, limits: undefined }
    return this.addTo(plain, rollouts) ?? plain
  }
}
