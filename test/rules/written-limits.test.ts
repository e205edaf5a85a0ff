import { expect, test } from 'vitest'
import { compileLimits } from '../../src/rules/loading/compile.ts'
import { writtenLimits } from '../../src/rules/render-limit.ts'

test('compiled limits can be written as a rules file has them', () => {
  const written = [
    { rate: '5/m' },
    { rate: '100/10s', burst: 20 },
    { rate: '5/m', burst: 3, algorithm: 'leaky-bucket' },
    { rate: '5/m', algorithm: 'sliding-window' },
    { rate: '5/m', algorithm: 'fixed-window' },
    { rate: '5/m', algorithm: 'fixed-window', opens: 'first-hit' },
    { rate: '1000/month' },
    { rate: '9/day', timezone: 'Europe/Berlin' },
    { algorithm: 'concurrency', count: 4, expires: '30s' },
  ] as const
  const roundTrip = (limits: Parameters<typeof compileLimits>[0], fallback: string) =>
    writtenLimits(compileLimits(limits, fallback), fallback)
  expect(roundTrip([...written], 'token-bucket')).toEqual(written)
  expect(roundTrip([{ rate: '5/m' }], 'sliding-window')).toEqual([{ rate: '5/m' }])
  expect(roundTrip('unlimited', 'token-bucket')).toBe('unlimited')
  expect(roundTrip([{ rate: '0/h' }], 'token-bucket')).toEqual([{ rate: '0/s' }])
})
