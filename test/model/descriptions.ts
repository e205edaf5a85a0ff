import type { EnvoyReply, Reply } from './client.ts'
import type { Limit } from './limit.ts'
import type { Check, Descriptor, Part, Sequence, Step } from './sequence.ts'

// What a person reads when an answer is wrong.

export function describeLimits(limits: readonly Limit[]): string {
  return limits.map(describeLimit).join(' and ')
}

function describeLimit({ rate, count, expires, algorithm, ...others }: Limit): string {
  const properties = Object.entries(others).map(([name, value]) => ` ${name} ${value}`)
  const kind = algorithm === undefined ? '' : ` ${algorithm}`
  return `${rate ?? `${count} for ${expires}`}${kind}${properties.join('')}`
}

/** Keys are called A, B, C and D. */
function nameOf(key: number): string {
  return String.fromCharCode(65 + key)
}

export function describeRules({ rules }: Sequence): string {
  const described = rules.map(({ name, limits, mode, block, drain_on_deny }, key) => {
    const properties = [
      describeLimits(limits),
      mode,
      block && `block ${block}`,
      drain_on_deny && 'drain',
    ]
    return `${nameOf(key)}: ${name} (${properties.filter(Boolean).join(', ')})`
  })
  return described.join('; ')
}

export function describeStep(step: Step): string {
  return `${describeRequest(step)}${'node' in step ? ` at node ${step.node + 1}` : ''}`
}

function describeRequest(step: Step): string {
  switch (step.action) {
    case 'pause':
      return `pause ${step.ms} ms`
    case 'check':
    case 'reserve':
      return describeCheck(step)
    case 'envoy':
      return `envoy ${step.descriptors.map((one) => describeDescriptor(one, step.hits)).join(', ')}`
    case 'settle':
      return `settle ${typeof step.cost === 'number' ? step.cost : describeParts(step.cost)}${step.skipped > 0 ? ' for the last but one' : ''}`
    case 'refund':
    case 'penalty':
      return `${step.action} ${describeParts([step])}`
    case 'reset':
      return `reset ${nameOf(step.key)}`
    case 'set':
    case 'send':
      return `${step.action} ${step.limits === undefined ? 'no limits' : describeLimits(step.limits)}`
    default:
      return step.action
  }
}

function describeCheck({ action, form, parts, maxWaitMs, isHeld }: Check): string {
  const wait = maxWaitMs === undefined ? '' : `, ${isHeld ? 'held for' : 'maxWaitMs'} ${maxWaitMs}`
  return `${action} ${form === 'named' ? '' : `${form} `}${describeParts(parts)}${wait}`
}

function describeParts(parts: readonly Part[]): string {
  return parts.map(({ key, cost }) => `${nameOf(key)} ${cost}`).join(' ')
}

function describeDescriptor({ keys, hits, isRefund }: Descriptor, hitsOfCall: number): string {
  const own = hits === undefined ? '' : isRefund ? 'refund ' : 'hits_addend '
  return `${keys.map(nameOf).join('+')} ${own}${hits ?? (hitsOfCall || 1)}`
}

export function describeReply(reply: Reply | EnvoyReply): string {
  if ('overallCode' in reply) {
    const statuses = reply.statuses?.map(
      ({ code, limitRemaining = 0 }) => `${code} ${limitRemaining}`,
    )
    return `: ${reply.overallCode} (${statuses?.join(', ')})`
  }
  const { allowed, rule, reason, remaining, limit, retryAfterMs, resetMs, delayMs, code, again } =
    reply as Reply
  if (allowed === undefined) return `: error ${code ?? JSON.stringify(reply)}`
  const verdict = reason === 'shadow' ? 'shadow' : allowed ? 'allowed' : 'refused'
  const numbers = `${remaining} of ${limit} left, retryAfterMs ${retryAfterMs}, resetMs ${resetMs}`
  const delayed = delayMs === undefined ? '' : `, delayMs ${delayMs}`
  return `: ${verdict} by ${rule}, ${numbers}${delayed}${again ? ', again' : ''}`
}
