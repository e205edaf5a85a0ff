import { countedNetwork } from '../../../rules/matching/ip-address.ts'
import type { Step, UsageClient } from '../../client/client.ts'
import { NODE_TOO_OLD } from '../../client/request-error.ts'
import type { Adjust } from '../../guard/limiter-result.ts'
import type { Source } from '../limiter-adapter.ts'
import type { Warnings } from '../warnings.ts'

/** How often the release of the nodes is asked for, because they can be upgraded or rolled back. */
const QUESTION_PAUSE_MS = 10_000

/**
 * If the function `key` returns the address of the request, release 0.3.0 counts `192.0.2.3`, and later
 * ones count `192.0.2.3/32`. Apps and operators use both keys. A node of 0.5.0 relates them, except for
 * the limits of single IPv6 addresses. This class does it for earlier nodes.
 */
export class PlainAddresses {
  readonly #addresses = new WeakMap<Step, string>()
  /** The rules that have counted such keys. */
  readonly #rules = new Set<string>()
  readonly #client: Partial<UsageClient> | undefined
  readonly #warnings: Warnings
  #mayHaveOldNodes: boolean
  #nextQuestionMs = 0

  constructor({ client }: Source, warnings: Warnings) {
    this.#client = client as Partial<UsageClient> | undefined
    this.#warnings = warnings
    this.#mayHaveOldNodes = client !== undefined
  }

  /** The key of the step is the network of this address. */
  note(step: Step, address: string): void {
    const isIpv6 = address.includes(':')
    if (isIpv6) this.#warn(step, 'an IPv6 client shares its counts and limits with that network')
    if (isIpv6 || this.#mayHaveOldNodes) this.#addresses.set(step, address)
    const nowMs = performance.now()
    if (this.#rules.has(step.rule) && nowMs < this.#nextQuestionMs) return
    this.#rules.add(step.rule)
    this.#nextQuestionMs = nowMs + QUESTION_PAUSE_MS
    void this.#findOldNodes(step)
  }

  /** For a refund or penalty of the app. */
  toCounted(step: Step): Step {
    const key = this.#rules.has(step.rule) ? countedNetwork(step.key) : undefined
    return key === undefined ? step : { ...step, key }
  }

  /**
   * Resolves with the step under its plain address, if that is blocked or has no room. Undefined if no step has an
   * address. It asks with a refund of 0, which metrics and usage do not count as a check.
   */
  findRefused(steps: readonly Step[], adjust: Adjust): Promise<Step | undefined> | undefined {
    if (this.#rules.size === 0) return undefined
    const questions = steps.flatMap((step) => {
      const key = this.#addresses.get(step)
      if (key === undefined) return []
      const { rule, cost, descriptors, limits } = step
      const plain = { rule, key, cost, descriptors, limits }
      return adjust('refund', { ...plain, cost: 0 }).then(
        ({ allowed, remaining }) => (allowed && remaining > 0 ? undefined : plain),
        () => undefined,
      )
    })
    if (questions.length === 0) return undefined
    return Promise.all(questions).then((refused) => refused.find(Boolean))
  }

  /** Only nodes of 0.5.0 and later know the usage. */
  async #findOldNodes(step: Step): Promise<void> {
    try {
      const answer = await this.#client?.usage?.({ rule: step.rule, keys: [step.key] })
      if (answer?.keys !== undefined) this.#mayHaveOldNodes = false
    } catch (error) {
      if ((error as { code?: unknown }).code !== NODE_TOO_OLD) return
      this.#mayHaveOldNodes = true
      this.#warn(step, 'nodes before release 0.5.0 need it for resets and limits of single keys')
    }
  }

  #warn({ rule, key }: Step, effect: string): void {
    this.#warnings.once(
      `The rule "${rule}" counts "request.ip" under a key such as ${key}, and ${effect}. Use such keys in commands, and return clientNetworkKey(request) from "key".`,
      `${rule} ${effect}`,
    )
  }
}
