import type { Step } from '../client/client.ts'
import { givenValue, toStep } from '../guard/callback-results.ts'
import { type PreflightStep, type Preflights, unlessItFails } from '../guard/preflights.ts'
import { hasAddress } from '../guard/untrusted-proxy.ts'
import { type Awaitable, type StepOptions, whenKnown } from './limit-options.ts'
import type { AddressedRequest, ProxyTrust } from './proxy-trust.ts'
import { clientNetworkKey, normalizeKey } from './request-key.ts'

/** The options that say which rules apply. With `all`, the others are the defaults of its steps. */
type RuleOptions<Request> = Omit<StepOptions<Request>, 'rule'> & {
  readonly rule?: string | undefined
  readonly all?: readonly StepOptions<Request>[] | undefined
  readonly onMissingKey?: 'deny' | 'skip'
}

/** The request has no key for this rule, and must be denied. */
export interface MissingKey {
  readonly missingFor: string
  /** Whether the key is the address of the client. */
  readonly isAddress: boolean
}

/** Calls the functions of the app that give the key and cost of a request under each rule. */
export class RequestSteps<Request extends object> {
  /** The names of the rules, each once. */
  readonly rules: readonly string[]
  /** Whether `of` calls functions of the app. */
  readonly callsApp: boolean
  readonly #steps: readonly StepOptions<Request>[]
  readonly #skipsMissingKey: boolean
  readonly #proxyTrust: ProxyTrust

  constructor(options: RuleOptions<Request>, proxyTrust: ProxyTrust) {
    const { rule = '', all = [{ rule }] } = options
    this.#steps = all.map((step) => ({
      rule: step.rule,
      key: step.key ?? options.key,
      cost: step.cost ?? options.cost,
      descriptors: step.descriptors ?? options.descriptors,
      limits: step.limits ?? options.limits,
    })) as StepOptions<Request>[]
    this.rules = [...new Set(all.map((step) => step.rule))]
    this.callsApp = this.#steps.flatMap(Object.values).some((value) => typeof value === 'function')
    this.#skipsMissingKey = options.onMissingKey === 'skip'
    this.#proxyTrust = proxyTrust
  }

  /** Leaves out the steps that have no key and do not need one. */
  of(request: Request): Awaitable<Step[] | MissingKey> {
    return this.#addFrom(0, request, [])
  }

  /** Browsers add no API key to a preflight, so it needs none. */
  async ofPreflight(request: Request, preflights: Preflights): Promise<PreflightStep[]> {
    const steps: PreflightStep[] = []
    const address = clientNetworkKey(request)
    for (const options of this.#steps) {
      const { key: keyOf = clientNetworkKey } = options
      const given = givenValue(await unlessItFails(() => keyOf(request)))
      if (given === undefined && this.#skipsMissingKey) continue
      const key = given === '' ? undefined : await unlessItFails(() => normalizeKey(given, request))
      const build = (one: string) => this.#toStep({ ...options, cost: 0 }, request, one)
      steps.push(await preflights.stepOf(options, key, address, build))
    }
    return steps
  }

  #addFrom(index: number, request: Request, steps: Step[]): Awaitable<Step[] | MissingKey> {
    const options = this.#steps[index]
    if (options === undefined) return steps
    const { rule, key: keyOf = clientNetworkKey } = options
    return whenKnown(keyOf(request), (result) => {
      const key = givenValue(result)
      if (key === undefined) {
        const isAddress = keyOf === clientNetworkKey
        this.#proxyTrust.warnWithoutAddress(request, rule, isAddress)
        if (this.#skipsMissingKey) return this.#addFrom(index + 1, request, steps)
        return { missingFor: rule, isAddress }
      }
      return whenKnown(this.#toStep(options, request, normalizeKey(key, request)), (step) => {
        steps.push(step)
        return this.#addFrom(index + 1, request, steps)
      })
    })
  }

  #toStep(options: StepOptions<Request>, request: Request, key: string): Awaitable<Step> {
    const { rule, cost, descriptors, limits } = options
    const ip = options.key && (request as AddressedRequest).ip
    if (options.key === undefined || (ip && hasAddress(key, ip)))
      this.#proxyTrust.isClientAddress(request)
    return whenKnown(typeof cost === 'function' ? cost(request) : cost, (tokens) =>
      whenKnown(descriptors?.(request), (values) =>
        whenKnown(typeof limits === 'function' ? limits(request) : limits, (keyLimits) =>
          toStep(rule, key, tokens, values, keyLimits),
        ),
      ),
    )
  }
}
