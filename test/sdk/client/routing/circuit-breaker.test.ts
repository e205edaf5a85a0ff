import { describe, expect, test } from 'vitest'
import { PRIORITIES } from '../../../../src/rules/priority.ts'
import {
  CIRCUIT_FAILURES,
  CIRCUIT_PROBE_MS,
  LimiterCircuit,
} from '../../../../src/sdk/client/routing/circuit-breaker.ts'

function opened(nowMs: number): LimiterCircuit {
  const circuit = new LimiterCircuit()
  for (let failed = 0; failed < CIRCUIT_FAILURES; failed++) circuit.onFailure(nowMs)
  return circuit
}

describe('a circuit', () => {
  test('opens after the maximum number of failures in a row', () => {
    const circuit = new LimiterCircuit()
    for (let failed = 1; failed < CIRCUIT_FAILURES; failed++) circuit.onFailure(0)
    expect(circuit.requestPermission(0)).toBe('allow')
    circuit.onFailure(0)
    expect(circuit.requestPermission(0)).toBe('reject')
  })

  test('resets its count after a response', () => {
    const circuit = new LimiterCircuit()
    for (let failed = 1; failed < CIRCUIT_FAILURES; failed++) circuit.onFailure(0)
    circuit.onSuccess()
    circuit.onFailure(0)
    expect(circuit.requestPermission(0)).toBe('allow')
  })

  test('allows one probe at a time while open, and closes after a response', () => {
    const circuit = opened(0)
    expect(circuit.requestPermission(CIRCUIT_PROBE_MS - 1)).toBe('reject')
    expect(circuit.requestPermission(CIRCUIT_PROBE_MS)).toBe('probe')
    expect(circuit.requestPermission(CIRCUIT_PROBE_MS)).toBe('reject')
    circuit.onFailure(CIRCUIT_PROBE_MS + 1)
    expect(circuit.requestPermission(2 * CIRCUIT_PROBE_MS)).toBe('probe')
    circuit.onSuccess()
    expect(circuit.requestPermission(2 * CIRCUIT_PROBE_MS)).toBe('allow')
  })

  test('keeps a requested pause, even if other requests succeed', () => {
    const circuit = new LimiterCircuit()
    circuit.onFailure(0, 2_000)
    circuit.onFailure(0, 1_000)
    circuit.onSuccess()
    expect(circuit.requestPermission(1_999)).toBe('reject')
    expect(circuit.retryInMs(500)).toBe(1_500)
    expect(circuit.requestPermission(2_000)).toBe('allow')
    expect(circuit.retryInMs(2_000)).toBe(0)
  })

  test('pauses only unimportant requests if the limiter is overloaded', () => {
    const circuit = new LimiterCircuit()
    const permissions = (nowMs: number) =>
      PRIORITIES.map((priority) => circuit.requestPermission(nowMs, priority))
    for (let sent = 0; sent <= CIRCUIT_FAILURES; sent++) circuit.onRejection(0, 1_000, 'low')
    expect(permissions(999)).toEqual(['reject', 'allow', 'allow'])
    circuit.onRejection(500, 1_000, 'normal')
    expect(permissions(1_499)).toEqual(['reject', 'reject', 'allow'])
    expect(permissions(1_500)).toEqual(['allow', 'allow', 'allow'])
  })

  test('gives the time until the next request', () => {
    expect(opened(100).retryInMs(100)).toBe(CIRCUIT_PROBE_MS)
    expect(opened(100).retryInMs(100 + CIRCUIT_PROBE_MS)).toBe(0)
  })
})
