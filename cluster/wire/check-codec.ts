import { type Account, USAGE_REQUESTS, type UsedLimit } from '../../crdt/account.ts'
import { ACTIONS, type ForwardedCheck, type ForwardedDecision, VERDICTS } from '../message.ts'
import { FORWARD_STALE_MS } from '../routing/resource-limits.ts'
import { type FrameReader, MalformedFrameError } from './frame-reader.ts'
import {
  COST_MAX,
  FRAME_CHECKS_MAX,
  FRAME_TRACES_MAX,
  HOPS_MAX,
  LEASE_MS,
  LEASE_TOKENS_MAX,
  RULE_LIMITS_MAX,
  SLOT_WAIT_MS_MAX,
} from './resource-limits.ts'

/** Encodes and decodes forwarded checks and their decisions for `message-codec.ts`. */

/** A drain is sent as an `undo` with cost 0 and an impossible age: this one plus the drain's cost. */
const DRAIN_AGE_MS = 2 ** 40
/** A check for a holder has made one hop. It is sent with this number, which no other check has. */
const HOLDER_HOPS = 0
/** In the year 8940, so that every such time is a valid date. */
export const TIME_MS_MAX = 220_000_000_000_000

/**
 * Encodes checks into a flat array that has its final size from the start, because most frames
 * contain a single check. Only an `undo` or a `drain` adds one more number.
 */
export function encodeChecks(checks: readonly ForwardedCheck[]): {
  rules: string[]
  flat: number[]
} {
  const rules: string[] = []
  const flat = new Array<number>(checks.length * 7)
  let at = 0
  for (const { id, action, rule, hashHi, hashLo, cost, ageMs = 0, hops, isForHolder } of checks) {
    const isDrain = action === 'drain'
    let number = rules.indexOf(rule)
    if (number < 0) number = rules.push(rule) - 1
    flat[at++] = id
    flat[at++] = number
    flat[at++] = hashHi
    flat[at++] = hashLo
    flat[at++] = isDrain ? 0 : cost
    flat[at++] = isForHolder ? HOLDER_HOPS : hops
    flat[at++] = ACTIONS.indexOf(isDrain ? 'undo' : action)
    if (isDrain) flat[at++] = DRAIN_AGE_MS + cost
    else if (action === 'undo') flat[at++] = ageMs
  }
  return { rules, flat }
}

export function encodeDecisions(decisions: readonly ForwardedDecision[]): number[] {
  const flat = new Array<number>(decisions.length * 7)
  let at = 0
  for (const { id, verdict, limit, remaining, retryAfterMs, resetMs, delayMs } of decisions) {
    flat[at++] = id
    flat[at++] = VERDICTS.indexOf(verdict)
    flat[at++] = limit
    flat[at++] = remaining
    flat[at++] = retryAfterMs
    flat[at++] = resetMs
    flat[at++] = delayMs
  }
  return flat
}

export function decodeCheck(item: FrameReader, rules: readonly string[]): ForwardedCheck {
  const check = {
    id: item.uint(),
    rule: rules[item.uint(rules.length - 1)] as string,
    hashHi: item.uint32(),
    hashLo: item.uint32(),
    cost: item.uint(COST_MAX),
    hops: item.uint(HOPS_MAX),
    action: ACTIONS[item.uint(ACTIONS.length - 1)] as ForwardedCheck['action'],
    isForHolder: undefined as true | undefined,
    ageMs: undefined,
    isSettlement: undefined,
    validForMs: undefined,
    requestedLeaseTokens: undefined,
    trace: undefined,
    modifiers: undefined,
    account: undefined,
    atLimitForMs: undefined,
    waitedMs: undefined,
  }
  if (check.hops === HOLDER_HOPS) {
    check.hops = 1
    check.isForHolder = true
  }
  if (check.action !== 'undo') return check
  const ageMs = item.uint()
  if (check.cost > 0 || ageMs < DRAIN_AGE_MS) return { ...check, ageMs }
  return { ...check, action: 'drain', cost: Math.min(COST_MAX, ageMs - DRAIN_AGE_MS) }
}

export function decodeDecision(item: FrameReader): ForwardedDecision {
  return {
    id: item.uint(),
    verdict: VERDICTS[item.uint(VERDICTS.length - 1)] as ForwardedDecision['verdict'],
    limit: item.uint(RULE_LIMITS_MAX - 1),
    remaining: item.uint(),
    retryAfterMs: item.uint(),
    resetMs: item.uint(),
    delayMs: item.uint(),
    lease: undefined,
    usage: undefined,
    isDegraded: undefined,
    isInexact: undefined,
  }
}

/**
 * The optional fields of a frame with checks, in their order. Each has the index of a check before its values.
 * Modifiers are `maxWaitMs` plus 1, or 0 without it, and 1 for a low priority. For example, `[2, 501, 0]`: the
 * third check may wait 500 ms. An account is its billing day or 0, and its `usage`.
 */
const [LEASES, TRACES, MODIFIERS, SETTLEMENTS, EXPIRIES, ACCOUNTS, AT_LIMIT, WAITS] = [
  0, 1, 2, 3, 4, 5, 6, 7,
] as const
type Field = unknown[]
type Writable<Value> = { -readonly [Name in keyof Value]: Value[Name] }

const NO_VALUES: Field = []

/** Adds the optional fields at the end of a frame, up to the last one that is not empty. */
export function encodeCheckOptions(checks: readonly ForwardedCheck[], fields: unknown[]): void {
  const first = fields.length
  const valuesOf = (field: number): Field => {
    while (fields.length <= first + field) fields.push(NO_VALUES)
    if (fields[first + field] === NO_VALUES) fields[first + field] = []
    return fields[first + field] as Field
  }
  for (let at = 0; at < checks.length; at++) {
    const check = checks[at] as ForwardedCheck
    const { requestedLeaseTokens, trace, modifiers, validForMs, account } = check
    if (requestedLeaseTokens !== undefined) valuesOf(LEASES).push(at, requestedLeaseTokens)
    if (trace !== undefined && valuesOf(TRACES).length < FRAME_TRACES_MAX)
      valuesOf(TRACES).push([at, trace.traceId, trace.spanId])
    if (modifiers !== undefined)
      valuesOf(MODIFIERS).push(at, (modifiers.maxWaitMs ?? -1) + 1, +modifiers.isLowPriority)
    if (check.isSettlement) valuesOf(SETTLEMENTS).push(at)
    if (validForMs !== undefined) valuesOf(EXPIRIES).push(at, validForMs)
    if (account !== undefined)
      valuesOf(ACCOUNTS).push(at, account.billingDay ?? 0, USAGE_REQUESTS.indexOf(account.usage))
    if (check.atLimitForMs !== undefined) valuesOf(AT_LIMIT).push(at, check.atLimitForMs)
    if (check.waitedMs !== undefined) valuesOf(WAITS).push(at, check.waitedMs)
  }
}

/** Adds the optional fields at the end of the frame to the checks. */
export function decodeCheckOptions(frame: FrameReader, checks: ForwardedCheck[]): ForwardedCheck[] {
  for (let field = 0; field <= WAITS && !frame.isAtEnd; field++) {
    if (frame.skipIfEmpty()) continue
    if (field === TRACES) frame.list(FRAME_TRACES_MAX, (item) => decodeOption(item, field, checks))
    else frame.tuples(FRAME_CHECKS_MAX, (item) => decodeOption(item, field, checks))
  }
  return checks
}

function decodeOption(item: FrameReader, field: number, checks: readonly ForwardedCheck[]): void {
  const check: Writable<ForwardedCheck> = itemAt(checks, decodeIndex(item))
  if (field === AT_LIMIT) check.atLimitForMs = item.uint()
  else if (field === WAITS) check.waitedMs = item.uint()
  else if (field === LEASES) check.requestedLeaseTokens = item.uint(LEASE_TOKENS_MAX)
  else if (field === SETTLEMENTS) check.isSettlement = true
  else if (field === EXPIRIES) check.validForMs = item.uint(FORWARD_STALE_MS)
  else if (field === TRACES)
    check.trace = { traceId: hexadecimal(item, 32), spanId: hexadecimal(item, 16) }
  else if (field === MODIFIERS) {
    const wait = item.uint(SLOT_WAIT_MS_MAX + 1)
    const maxWaitMs = wait === 0 ? undefined : wait - 1
    check.modifiers = { maxWaitMs, isLowPriority: item.uint(1) === 1 }
  } else {
    const billingDay = item.uint(TIME_MS_MAX) || undefined
    const usage = USAGE_REQUESTS[item.uint(USAGE_REQUESTS.length - 1)] as Account['usage']
    check.account = { billingDay, usage }
  }
}

/** The issued leases, with the index of the decision. */
function encodeLeases(decisions: readonly ForwardedDecision[]): number[] {
  const flat: number[] = []
  decisions.forEach(({ lease }, at) => {
    if (lease !== undefined) flat.push(at, lease.tokens, lease.forMs)
  })
  return flat
}

/** Whether the decision needs one of the optional fields at the end of a reply. Most need none. */
export function hasOptions({ lease, usage, isDegraded, isInexact }: ForwardedDecision): boolean {
  return Boolean(lease ?? usage ?? isDegraded ?? isInexact)
}

/** The optional fields at the end of a reply, up to the last one that is not empty. */
export function encodeDecisionOptions(decisions: readonly ForwardedDecision[]): unknown[] {
  const fields = [
    encodeLeases(decisions),
    encodeUsages(decisions),
    encodeEndedPeriods(decisions),
    encodeIncompletePeriods(decisions),
    decisions.flatMap(({ isDegraded }, at) => (isDegraded ? at : [])),
    decisions.flatMap(({ isInexact }, at) => (isInexact ? at : [])),
  ]
  return fields.slice(0, fields.findLastIndex((field) => field.length > 0) + 1)
}

/** For each decision with a usage: its index, the number of its limits, and two numbers for each. */
function encodeUsages(decisions: readonly ForwardedDecision[]): number[] {
  const flat: number[] = []
  decisions.forEach(({ usage }, at) => {
    if (usage === undefined) return
    flat.push(at, usage.length)
    for (const { used, renewsMs } of usage) flat.push(used, renewsMs)
  })
  return flat
}

/** Five numbers for each ended period in a usage: the indexes of its decision and its limit, and its fields. */
function encodeEndedPeriods(decisions: readonly ForwardedDecision[]): number[] {
  const flat: number[] = []
  decisions.forEach(({ usage }, at) => {
    usage?.forEach(({ previous }, limit) => {
      if (previous !== undefined)
        flat.push(at, limit, previous.used, previous.startMs, previous.endMs)
    })
  })
  return flat
}

/** Two numbers for each ended period with `tableWasFull`: the indexes of its decision and its limit. */
function encodeIncompletePeriods(decisions: readonly ForwardedDecision[]): number[] {
  const flat: number[] = []
  decisions.forEach(({ usage }, at) => {
    usage?.forEach(({ previous }, limit) => {
      if (previous?.tableWasFull) flat.push(at, limit)
    })
  })
  return flat
}

/** Adds the optional fields at the end of the frame to the decisions. */
export function decodeDecisionOptions(
  frame: FrameReader,
  decisions: ForwardedDecision[],
): ForwardedDecision[] {
  if (frame.isAtEnd) return decisions
  const leases = frame.optional((item) => item.tuples(FRAME_CHECKS_MAX, decodeLease))
  for (const { at, lease } of leases ?? []) {
    decisions[at] = { ...itemAt(decisions, at), lease }
  }
  const usages = frame.optional((item) => item.tuples(FRAME_CHECKS_MAX, decodeUsage))
  for (const { at, usage } of usages ?? []) Object.assign(itemAt(decisions, at), { usage })
  const periods = frame.optional((item) => item.tuples(FRAME_CHECKS_MAX, decodeEndedPeriod))
  for (const { at, limit, previous } of periods ?? [])
    Object.assign(itemAt(itemAt(decisions, at).usage ?? [], limit), { previous })
  const incomplete = frame.optional((item) => item.tuples(FRAME_CHECKS_MAX, decodeIncompletePeriod))
  for (const { at, limit } of incomplete ?? []) {
    const { previous } = itemAt(itemAt(decisions, at).usage ?? [], limit)
    if (previous === undefined) throw new MalformedFrameError()
    Object.assign(previous, { tableWasFull: true })
  }
  const degraded = frame.optional((item) => item.tuples(FRAME_CHECKS_MAX, decodeIndex))
  for (const at of degraded ?? []) Object.assign(itemAt(decisions, at), { isDegraded: true })
  const inexact = frame.optional((item) => item.tuples(FRAME_CHECKS_MAX, decodeIndex))
  for (const at of inexact ?? []) Object.assign(itemAt(decisions, at), { isInexact: true })
  return decisions
}

function decodeIncompletePeriod(item: FrameReader) {
  return { at: decodeIndex(item), limit: item.uint(RULE_LIMITS_MAX - 1) }
}

function decodeEndedPeriod(item: FrameReader) {
  return {
    at: decodeIndex(item),
    limit: item.uint(RULE_LIMITS_MAX - 1),
    previous: { used: item.uint(), startMs: item.uint(TIME_MS_MAX), endMs: item.uint(TIME_MS_MAX) },
  }
}

function decodeUsage(item: FrameReader) {
  const at = decodeIndex(item)
  const length = item.uint(RULE_LIMITS_MAX)
  const usage: UsedLimit[] = []
  while (usage.length < length) usage.push({ used: item.uint(), renewsMs: item.uint(TIME_MS_MAX) })
  return { at, usage }
}

function decodeIndex(item: FrameReader): number {
  return item.uint(FRAME_CHECKS_MAX - 1)
}

function hexadecimal(item: FrameReader, length: number): string {
  const digits = item.string(length)
  if (digits.length !== length || !/^[0-9a-f]+$/.test(digits)) throw new MalformedFrameError()
  return digits
}

function decodeLease(item: FrameReader) {
  const at = item.uint(FRAME_CHECKS_MAX - 1)
  return { at, lease: { tokens: item.uint(LEASE_TOKENS_MAX), forMs: item.uint(LEASE_MS) } }
}

function itemAt<Item>(items: readonly Item[], at: number): Item {
  const item = items[at]
  if (item === undefined) throw new MalformedFrameError()
  return item
}
