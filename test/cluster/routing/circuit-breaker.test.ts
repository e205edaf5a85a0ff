import { describe, expect, it } from 'vitest'
import {
  BREAKER_FAILURES,
  BREAKER_PROBE_INTERVAL_MS,
  BREAKER_RESET_MS,
  BREAKER_WINDOW_MS,
  CircuitBreaker,
} from '../../../cluster/routing/circuit-breaker.ts'

function openBreaker(): CircuitBreaker {
  const breaker = new CircuitBreaker()
  for (let failure = 1; failure < BREAKER_FAILURES; failure++)
    expect(breaker.onFailure(0)).toBe(false)
  expect(breaker.onFailure(0)).toBe(true)
  return breaker
}

describe('a circuit breaker', () => {
  it('allows every request while it is closed', () => {
    const breaker = new CircuitBreaker()
    for (let check = 0; check < 100; check++) expect(breaker.allowRequest(check)).toBe(true)
    expect(breaker.isOpen).toBe(false)
  })

  it('opens after several failures within its window', () => {
    expect(openBreaker().isOpen).toBe(true)
  })

  it('stays closed if failures are rare or successes come between them', () => {
    const breaker = new CircuitBreaker()
    for (let failure = 0; failure < 20; failure++) {
      expect(breaker.onFailure(failure * (BREAKER_WINDOW_MS / (BREAKER_FAILURES - 1) + 1))).toBe(
        false,
      )
    }
    for (let failure = 0; failure < 20; failure++) {
      expect(breaker.onFailure(100_000)).toBe(false)
      breaker.onSuccess()
    }
    expect(breaker.isOpen).toBe(false)
  })

  it('opens immediately when the link is lost, and reports it once', () => {
    const breaker = new CircuitBreaker()
    expect(breaker.onLinkDown(0)).toBe(true)
    expect(breaker.onLinkDown(0)).toBe(false)
    expect(breaker.allowRequest(1)).toBe(false)
  })

  it('allows one request per probe interval while it is open', () => {
    const breaker = openBreaker()
    const allowedAtMs: number[] = []
    for (let atMs = 0; atMs <= 4 * BREAKER_PROBE_INTERVAL_MS; atMs++) {
      for (let check = 0; check < 5; check++) if (breaker.allowRequest(atMs)) allowedAtMs.push(atMs)
    }
    expect(allowedAtMs).toEqual([1, 2, 3, 4].map((probe) => probe * BREAKER_PROBE_INTERVAL_MS))
  })

  it('closes after some time without a failure, and reports it once', () => {
    const breaker = openBreaker()
    expect(breaker.closeIfExpired(BREAKER_RESET_MS)).toBe(false)
    breaker.onFailure(BREAKER_RESET_MS)
    expect(breaker.closeIfExpired(2 * BREAKER_RESET_MS)).toBe(false)
    expect(breaker.closeIfExpired(2 * BREAKER_RESET_MS + 1)).toBe(true)
    expect(breaker.closeIfExpired(2 * BREAKER_RESET_MS + 1)).toBe(false)
    expect(breaker.isOpen).toBe(false)
  })

  it('closes with any successful answer, and reports it once', () => {
    const breaker = openBreaker()
    expect(breaker.onSuccess()).toBe(true)
    expect(breaker.onSuccess()).toBe(false)
    expect(breaker.allowRequest(1)).toBe(true)
    // Earlier failures are forgiven.
    expect(breaker.onFailure(1)).toBe(false)
  })
})
