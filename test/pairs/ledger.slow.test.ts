import { expect, onTestFinished, test, vi } from 'vitest'
import { Checks } from '../../src/runtime/checks/checks.ts'
import { playModel } from '../model/random-sequences.ts'
import { LEDGER } from './ledger/ledger-model.ts'
import type { Sequence } from './ledger/sequence.ts'

const limits = [{ rate: '60/30d' }]
const SEQUENCE: Sequence = {
  key: 'key',
  file: { properties: { leases: true }, limits: { free: limits, pro: limits }, other: limits },
  steps: [
    { action: 'check', node: 0, cost: 10, isJoint: true },
    { action: 'set key', node: 1, limits: [{ rate: '90/30d' }] },
    { action: 'penalty', node: 2, cost: 30 },
    { action: 'read', node: 0 },
  ],
}

test('the ledger finds a wrong count, and reports the steps that it needs', async () => {
  const run = () => playModel({ ...LEDGER, draw: () => SEQUENCE }, { firstSeed: 1, sequences: 1 })
  expect((await run()).failures).toEqual([])
  const { adjust } = Checks.prototype
  const planted = vi.spyOn(Checks.prototype, 'adjust')
  onTestFinished(() => planted.mockRestore())
  planted.mockImplementation(function (this: Checks, action, check) {
    return adjust.call(this, action, { ...check, cost: 29 })
  })
  expect((await run()).failures.flatMap((text) => text.split('\n'))).toEqual([
    expect.stringContaining('seed 1, key, {properties: {}'),
    expect.stringContaining('{action: penalty, node: 2, cost: 30}'),
    '    wrong: remaining: 31, expected 30: the key has used 30 of 60',
  ])
})
