import type { LimitPolicy } from '../../src/core/limiter/policy.ts'

/** The requests of the load: the same for every limiter. */

export const RULE = 'bench'

export interface Limit {
  readonly perSecond: number
  readonly burst: number
  /** A quota in addition to the rate. */
  readonly perMonth?: number
  /** Absent: busy keys get automatic leases. */
  readonly leases?: boolean
  /** As in a rules file, such as `25%`. Absent: the rule is exact. */
  readonly overshoot?: string
  readonly onPartition?: string
}

/**
 * A limit that never refuses here, so that every check takes the longer way: it is admitted,
 * recorded, and its headers have all their parts.
 */
export const NEVER_REFUSED: Limit = { perSecond: 1_000, burst: 1_000 }

export function rulesYaml(limit: Limit): string {
  const { perSecond, burst, perMonth, leases, overshoot, onPartition } = limit
  const rate = Number.isInteger(perSecond) ? `${perSecond}/s` : `${Math.round(60 * perSecond)}/m`
  const quota = perMonth === undefined ? '' : `, { rate: ${perMonth}/month }`
  return `version: 1
rules:
  - name: ${RULE}
    limits: [{ rate: ${rate}, burst: ${burst} }${quota}]
${optionalField('leases', leases)}${optionalField('overshoot', overshoot)}${optionalField('on_partition', onPartition)}`
}

function optionalField(name: string, value: boolean | string | undefined): string {
  return value === undefined ? '' : `    ${name}: ${value}\n`
}

/** Those of the rule, or of their own: a hundred different ones in total, or as many as keys. */
export type KeyLimits = 'of-rule' | 'a-hundred' | 'all-different'

/** The limits of each key by its number: a little above the given one, if they are its own. */
export function limitsByKey(
  { rate, burst }: LimitPolicy,
  keyLimits: KeyLimits,
): (number: number) => readonly LimitPolicy[] | undefined {
  const limitsAbove = (more: number) => [
    { rate: { ...rate, count: rate.count + more }, burst: burst + more },
  ]
  if (keyLimits === 'of-rule') return () => undefined
  if (keyLimits === 'all-different') return limitsAbove
  const limits = Array.from({ length: 100 }, (_, more) => limitsAbove(more))
  return (number) => limits[number % limits.length]
}

/** Keys in use at a time over HTTP. */
export const KEYS = 10_000
/** Connections of a load, each with one request in flight. */
export const CONNECTIONS = 64
/** Checks in a batch. */
export const BATCH_CHECKS = 100

/** 24 bytes, as an address, a user's id or an API key may have. */
export function keyText(number: number): string {
  return `customer:${String(number).padStart(15, '0')}`
}

export function keyTexts(count: number): string[] {
  return Array.from({ length: count }, (_, number) => keyText(number))
}

/** The requests of a load: one for each key, or for each batch of keys. */
export type Route = 'gate' | 'check' | 'batch' | 'keys'

export function requestBytes(route: Route, keys: readonly string[]): Buffer[] {
  switch (route) {
    case 'gate':
      return keys.map((key) => get(`/v1/gate?rule=${RULE}&key=${encodeURIComponent(key)}`))
    case 'check':
      return keys.map((key) => post('/v1/check', { rule: RULE, key }))
    case 'batch':
      return batchesOf(keys).map((batch) => {
        return post('/v1/check', { checks: batch.map((key) => ({ rule: RULE, key })) })
      })
    case 'keys':
      return batchesOf(keys).map((batch) => post('/v1/check', { rule: RULE, keys: batch }))
  }
}

/** Checks in one request. */
export function checksIn(route: Route): number {
  return route === 'batch' || route === 'keys' ? BATCH_CHECKS : 1
}

function batchesOf(keys: readonly string[]): string[][] {
  const batches = Math.floor(keys.length / BATCH_CHECKS)
  return Array.from({ length: batches }, (_, batch) =>
    keys.slice(batch * BATCH_CHECKS, (batch + 1) * BATCH_CHECKS),
  )
}

export function get(path: string): Buffer {
  return Buffer.from(`GET ${path} HTTP/1.1\r\nhost: weir\r\n\r\n`)
}

export function post(path: string, value: object): Buffer {
  const body = JSON.stringify(value)
  const head = `POST ${path} HTTP/1.1\r\nhost: weir\r\ncontent-type: application/json\r\ncontent-length: ${Buffer.byteLength(body)}`
  return Buffer.from(`${head}\r\n\r\n${body}`)
}
