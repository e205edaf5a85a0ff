import { isAboveBurst } from './check-model.ts'
import { type EnvoyReply, KEEPING_NODE, type Reply } from './client.ts'
import type { KeyStep } from './key-model.ts'
import { hasPermitsAndOthers, isLeaky, isPermits } from './limit.ts'
import type { Check, EnvoyCall, Step } from './sequence.ts'

// Random sequences prove nothing about a feature that they do not contain. So each request whose
// answer was compared counts for its features, and for each pair of them.

const OF_STEPS: Readonly<Record<string, (step: KeyStep) => boolean>> = {
  block: ({ key }) => key.rule.block !== undefined,
  drain: ({ key }) => key.rule.drain_on_deny === true,
  'shadow mode': ({ key }) => key.isShadow,
  'leaky bucket': ({ limits }) => limits.some(isLeaky),
  permits: ({ limits }) => limits.some(isPermits),
  'permits beside a rate': ({ limits }) => hasPermitsAndOthers(limits),
  'per region': ({ limits }) => limits.some(({ per }) => per !== undefined),
}

const CHECK_FORMS = ['named', 'all', 'facts']
const CHECK_TRAITS = ['maxWaitMs', 'held', 'cost 0']
const REQUESTS = [
  ...CHECK_FORMS,
  ...CHECK_TRAITS,
  ...['reserve', 'settle cost', 'settle costs', 'refund', 'penalty', 'reset'],
  ...['several descriptors', 'hits_addend', 'negative hits', 'kept hits'],
  ...['allowed', 'refused', 'allowed later'],
]

/** What happens too rarely to meet each other feature in a short run. */
const EVENTS = [
  '2 steps',
  '3 steps',
  '4 steps',
  'slot',
  'shadow refusal',
  'invalid cost',
  'hits above the limit',
  'settled again',
  'refused later',
]

/** Only sequences in virtual time have several held checks at once. */
const EVENTS_OF_QUEUES = ['behind another check', 'given up', 'given up before another check']

export function featuresOf(
  step: Step,
  steps: readonly KeyStep[],
  reply: Reply | EnvoyReply,
): readonly string[] {
  const ofSteps = Object.entries(OF_STEPS).map(([name, has]) => [name, steps.some(has)] as const)
  const features = {
    ...Object.fromEntries(ofSteps),
    [`${steps.length} steps`]: true,
    ...ofRequest(step, steps, reply as Reply),
  }
  return Object.keys(features).filter((name) => features[name])
}

type Features = Readonly<Record<string, boolean>>

function ofRequest(step: Step, steps: readonly KeyStep[], reply: Reply): Features {
  switch (step.action) {
    case 'check':
    case 'reserve':
      return ofCheck(step, steps, reply)
    case 'envoy':
      return ofCall(step, steps)
    case 'settle':
      return {
        [typeof step.cost === 'number' ? 'settle cost' : 'settle costs']: true,
        'settled again': reply.again === true,
      }
    default:
      return { [step.action]: true }
  }
}

function ofCheck(check: Check, steps: readonly KeyStep[], reply: Reply): Features {
  const { action, form, parts, maxWaitMs, isHeld = false } = check
  const { allowed, reason, code, delayMs = 0 } = reply
  return {
    [form]: true,
    reserve: action === 'reserve',
    maxWaitMs: maxWaitMs !== undefined && !isHeld,
    held: isHeld,
    'cost 0': parts.some(({ cost }) => cost === 0),
    allowed: allowed === true,
    refused: allowed === false,
    slot: delayMs > 0 && !steps.some(({ limits }) => limits.some(isLeaky)),
    'shadow refusal': reason === 'shadow',
    'invalid cost': code === 'invalid_cost',
  }
}

function ofCall({ descriptors, node }: EnvoyCall, steps: readonly KeyStep[]): Features {
  return {
    'several descriptors': descriptors.length > 1,
    hits_addend: descriptors.some(({ hits, isRefund }) => hits !== undefined && !isRefund),
    'negative hits': descriptors.some(({ isRefund }) => isRefund),
    'hits above the limit': steps.some(isAboveBurst),
    'kept hits': node === KEEPING_NODE,
  }
}

function pairsOf(some: readonly string[], others: readonly string[]): readonly string[] {
  return some.flatMap((one) =>
    others.filter((other) => other !== one).map((other) => [one, other].sort().join(' with ')),
  )
}

/** Counts the requests with each feature, and with each pair. */
export class Coverage {
  readonly #counts = new Map<string, number>()
  requests = 0
  /** The requests whose answer was compared with one exact value. */
  judged = 0

  /** `earlier`: the features that have acted on the same key before. Each meets those of the request. */
  add(features: readonly string[], earlier: Iterable<string> = [], requests = 1): void {
    this.requests += requests
    for (const name of new Set([...features, ...pairsOf(features, [...features, ...earlier])])) {
      this.#counts.set(name, (this.#counts.get(name) ?? 0) + requests)
    }
  }

  countOfPair(one: string, other: string): number {
    const [name = one] = pairsOf([one], [other])
    return this.#counts.get(name) ?? 0
  }

  /** The number of requests for each feature and pair that a run must have, the rarest first. */
  required(hasQueues: boolean, nodes: number): readonly (readonly [string, number])[] {
    const ofSteps = Object.keys(OF_STEPS)
    const requests = REQUESTS.filter((name) => name !== 'kept hits' || nodes > KEEPING_NODE)
    const names = new Set([
      ...pairsOf([...requests, ...ofSteps], ofSteps),
      ...pairsOf(CHECK_FORMS, CHECK_TRAITS),
      ...pairsOf(['reserve'], ['named', 'all', ...CHECK_TRAITS]),
      ...EVENTS,
      ...(hasQueues ? EVENTS_OF_QUEUES : []),
    ])
    return [...names]
      .map((name) => [name, this.#counts.get(name) ?? 0] as const)
      .sort((a, b) => a[1] - b[1])
  }
}
