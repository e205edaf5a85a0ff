import { describe, expect, test } from 'vitest'
import { type CheckRecord, errorsIn, NO_ERRORS } from '../../bench/peers/sentinel/errors.ts'
import { type Findings, sentinelTable } from '../../bench/peers/sentinel/table.ts'
import {
  type Customer,
  DEADLINE_MS,
  quotaCustomers,
  rateCustomers,
  scheduleOf,
  stickyCustomers,
} from '../../bench/peers/sentinel/workload.ts'

const GREEDY: Customer = { rule: 'rate', key: 'a', isHonest: false, perSecond: 30, machines: [0] }
const HONEST: Customer = { ...GREEDY, key: 'b', isHonest: true }
const QUOTA: Customer = { ...GREEDY, rule: 'quota' }
const CUSTOMERS = [GREEDY, HONEST, QUOTA]

function checks(
  count: number,
  customer: Customer,
  outcome: CheckRecord['outcome'],
  sentMs: number,
  tookMs = 1,
): CheckRecord[] {
  const record = { customer: CUSTOMERS.indexOf(customer), outcome, sentMs, doneMs: sentMs + tookMs }
  return Array.from({ length: count }, () => record)
}

const errorsOf = (records: CheckRecord[][], fromMs = 0, toMs = Number.POSITIVE_INFINITY) =>
  errorsIn(CUSTOMERS, records.flat(), fromMs, toMs)

describe('excess checks', () => {
  test('are those above the burst and what has been refilled', () => {
    const records = [checks(10, GREEDY, 'admitted', 0), checks(8, GREEDY, 'admitted', 500)]
    expect(errorsOf(records).excess).toEqual({ rate: 3, quota: 0 })
  })

  test('are not offset by a pause that is longer than the bucket needs to fill', () => {
    const records = [checks(1, GREEDY, 'admitted', 0), checks(14, GREEDY, 'admitted', 9_000)]
    expect(errorsOf(records).excess.rate).toBe(4)
  })

  test('are counted for each key by itself', () => {
    const records = [checks(10, GREEDY, 'admitted', 0), checks(10, HONEST, 'admitted', 0)]
    expect(errorsOf(records).excess.rate).toBe(0)
  })

  test('do not include a slow check whose token arrived before its answer', () => {
    const records = [
      checks(10, GREEDY, 'admitted', 0),
      checks(1, GREEDY, 'admitted', 10, 200),
      checks(1, GREEDY, 'admitted', 100),
    ]
    expect(errorsOf(records).excess.rate).toBe(0)
  })

  test('do not include a check whose token was refilled while the first answer was on its way', () => {
    const records = [
      checks(1, GREEDY, 'admitted', 0, 60),
      checks(9, GREEDY, 'admitted', 33),
      checks(1, GREEDY, 'admitted', 100),
    ]
    expect(errorsOf(records).excess.rate).toBe(0)
  })

  test('of a quota show in the phase in which it is exceeded', () => {
    const records = [checks(90, QUOTA, 'admitted', 0), checks(30, QUOTA, 'admitted', 20_000)]
    expect(errorsOf(records, 0, 20_000).excess).toEqual({ rate: 0, quota: 0 })
    expect(errorsOf(records, 20_000).excess).toEqual({ rate: 0, quota: 20 })
  })
})

describe('failed checks', () => {
  test('are neither excess nor refused, and include late answers', () => {
    const late = DEADLINE_MS + 1
    const records = [
      checks(50, HONEST, 'failed', 0),
      checks(50, HONEST, 'admitted', 0, late),
      checks(50, HONEST, 'refused', 0, late),
    ]
    expect(errorsOf(records)).toEqual({ ...NO_ERRORS, checks: 150, failed: 150, failingMs: 100 })
  })

  test('last for the tenths of a second that have one, without the time between them', () => {
    const records = [0, 50, 150, 9_000].map((atMs) => checks(1, GREEDY, 'failed', atMs))
    expect(errorsOf(records).failingMs).toBe(300)
  })
})

test('only refusals of honest customers are wrong', () => {
  const records = [checks(5, GREEDY, 'refused', 0), checks(2, HONEST, 'refused', 0)]
  expect(errorsOf(records).refused).toEqual({ rate: 2, quota: 0 })
})

describe('the load', () => {
  const keys = [0, 1, 2].map((owner) => Array.from({ length: 20 }, (_, at) => `${owner}-${at}`))
  const customers = [
    ...rateCustomers(keys, 2),
    ...quotaCustomers(keys, { leadInMs: 3_000, faultMs: 15_000, healedMs: 15_000 }),
  ]

  /** An exact limiter would see this, if it admitted everything. */
  const allAdmitted = (isHonest: boolean, durationMs: number): CheckRecord[] =>
    [0, 1, 2]
      .flatMap((machine) => scheduleOf(customers, machine, durationMs))
      .filter(({ customer }) => customers[customer]?.isHonest === isHonest)
      .map(({ customer, atMs }) => ({ customer, outcome: 'admitted', sentMs: atMs, doneMs: atMs }))

  test('keeps honest customers within their limits until the end', () => {
    const errors = errorsIn(customers, allAdmitted(true, 33_000), 0, 33_000)
    expect(errors.checks).toBeGreaterThan(5_000)
    expect(errors.excess).toEqual({ rate: 0, quota: 0 })
  })

  test('uses up some quotas during the fault, and the others after it', () => {
    const usedUp = (atMs: number) =>
      customers.filter(({ rule, perSecond }) => rule === 'quota' && perSecond * atMs > 100_000)
    expect([3_000, 18_000, 33_000].map((atMs) => usedUp(atMs).length)).toEqual([0, 3, 6])
  })

  test('gives each customer its own key, and each node a third of them', () => {
    expect(new Set(customers.map(({ rule, key }) => `${rule} ${key}`)).size).toBe(customers.length)
    const owned = ['0', '1', '2'].map((at) => customers.filter(({ key }) => key[0] === at).length)
    expect(owned).toEqual([13, 13, 13])
  })

  test('divides the checks of a customer among its machines, in the order of time', () => {
    const shared = [{ ...GREEDY, machines: [0, 1, 2] }, HONEST]
    const [first = [], second = []] = [0, 1].map((machine) => scheduleOf(shared, machine, 1_000))
    expect([first.length, second.length]).toEqual([40, 10])
    expect(first).toEqual(first.toSorted((a, b) => a.atMs - b.atMs))
  })

  test('has customers who keep to one node, for each rule, owner and machine', () => {
    const sticky = stickyCustomers({ rate: keys, quota: keys }, customers)
    const all = [...customers, ...sticky]
    expect(new Set(all.map(({ rule, key }) => `${rule} ${key}`)).size).toBe(all.length)
    expect(sticky.every(({ isHonest, keepsToOneNode }) => isHonest && keepsToOneNode)).toBe(true)
    const cases = sticky.map(({ rule, key, machines }) => `${rule} ${key[0]} ${machines}`)
    expect(new Set(cases).size).toBe(2 * 3 * 3)
  })

  test('says so if a node owns too few keys', () => {
    expect(() => rateCustomers(keys, 6)).toThrow('too few keys')
  })
})

test('the table has the medians of each limiter', () => {
  const failing = (failed: number) => ({
    ...NO_ERRORS,
    checks: 3_000,
    failed,
    failingMs: failed * 2,
  })
  const wrong = {
    ...failing(0),
    excess: { rate: 1, quota: 2 },
    refused: { rate: 3, quota: 4 },
  }
  const findings: Findings = {
    limiters: ['Redis', 'Weir'],
    costs: [{ perSecond: 300, coreShares: [[0.1, 0.02, 0.03], [0.5]] }],
    healthy: [[NO_ERRORS], [wrong, failing(5)]],
    phases: [{ title: 'a kill', errors: [[failing(9_000), failing(1), failing(1_200)], [wrong]] }],
  }
  expect(sentinelTable(findings)).toEqual([
    '| situation | what is counted | Redis | Weir |',
    '| --- | --- | ---: | ---: |',
    '| no fault | processor time at 300 checks/s, % of a core | 3.0 | 50.0 |',
    '|  | checks: failed, excess, wrongly refused | 0, 0, 0 | 5, 3, 7 |',
    '| a kill | failed checks, of 3,000 | 1,200 in 2.4 s | 0 |',
    '|  | admitted above the limit: rate, quota | 0, 0 | 1, 2 |',
    '|  | honest checks refused: rate, quota | 0, 0 | 3, 4 |',
  ])
})
