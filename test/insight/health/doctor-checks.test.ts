import { describe, expect, it } from 'vitest'
import { COMMAND_NOTES } from '../../../src/cli/command-notes.ts'
import {
  DOCTOR_CHECKS,
  isHealthy,
  runDoctorChecks,
} from '../../../src/insight/health/doctor-checks.ts'
import type { MemberReport, NodeStatus } from '../../../src/runtime/node-api.ts'

const forwards = (forwarded: Record<string, number>) => ({
  overshootForwards: [{ rule: 'api', checks: 100, forwarded }],
})

const SETTINGS = { rules: 'abc', gossipIntervalMs: 500, fanout: 3 }
const SELF: MemberReport = {
  id: 'id-1',
  name: 'n1',
  state: 'active',
  incarnation: 1,
  self: true,
  linked: false,
  heardMsAgo: 0,
  addresses: [],
  view: 7,
  clockOffsetMs: 0,
  settings: SETTINGS,
}
const PEER = { ...SELF, id: 'id-2', name: 'n2', self: false, linked: true, heardMsAgo: 400 }

const HEALTHY: NodeStatus = {
  node: 'n1',
  id: 'id-1',
  ready: true,
  state: 'active',
  rules: { version: 'abc', refused: null },
  keys: { rule: 'demo', rows: 799, rowsMax: 1_000 },
  lagMs: 150,
  partition: { reached: 2, members: 2 },
  view: 7,
  settings: SETTINGS,
  members: [SELF, PEER],
  isLarge: true,
  managedLimits: { count: 0, complete: true },
}

const PROBLEMS: [
  check: string,
  result: 'warn' | 'fail',
  detail: string,
  change: Partial<NodeStatus>,
][] = [
  [
    'start',
    'fail',
    'dns: no answer',
    { state: 'joining', startProblem: { cause: 'dns', detail: 'no answer' } },
  ],
  ['ready', 'warn', 'n1 is joining', { ready: false, state: 'joining' }],
  ['ready', 'fail', 'other nodes refuse it', { ready: false, state: 'joining', isRefused: true }],
  [
    'clocks',
    'fail',
    'n3 is ahead',
    { refusals: [{ node: 'n3', reason: 'clock', detail: 'n3 is ahead' }] },
  ],
  ['members', 'fail', 'no room', { refusals: [{ node: 'n3', reason: 'full', detail: 'no room' }] }],
  ['files', 'fail', 'unreadable: /data/a.rejected', { damagedFiles: ['/data/a.rejected'] }],
  ['seeds', 'warn', 'no seed leads to another node', { restartsAlone: true }],
  [
    'keyring',
    'warn',
    'n1: primary key aa, also accepts bb; n2: primary key aa',
    {
      keyrings: [
        { id: 'id-1', keys: ['aa', 'bb'] },
        { id: 'id-2', keys: ['aa'] },
      ],
    },
  ],
  [
    'keyring',
    'warn',
    'n2: has reported no keys',
    { keyrings: [{ id: 'id-1', keys: ['aa', 'bb'] }] },
  ],
  [
    'keyring',
    'fail',
    'refused by n2: it is incomplete',
    { keyrings: [{ id: 'id-2', keys: ['aa'], refused: 'it is incomplete' }] },
  ],
  [
    'adapt',
    'warn',
    'shop: 70 %',
    { adaptiveLimits: [{ rule: 'shop', percent: 70, text: '70 %' }] },
  ],
  [
    'regions',
    'warn',
    'each key of api keeps one owner despite regions: lease: no region on n2',
    { leasedRules: ['api'], members: [{ ...SELF, region: 'eu' }, PEER] },
  ],
  [
    'regions',
    'warn',
    'the regions US and us differ only in case',
    both({ region: 'us' }, { region: 'US' }),
  ],
  ['copies', 'warn', 'were full: a, b, c', { lostCopies: ['a', 'b', 'c'] }],
  [
    'overshoot',
    'warn',
    'forwards 60 % of its checks, mainly because the overshoot gives',
    forwards({ change: 20, cap: 40 }),
  ],
  ['overshoot', 'warn', 'too many keys near their limits', forwards({ overflow: 1 })],
  ['overshoot', 'warn', 'because of "later"', forwards({ later: 99 })],
  ['callers', 'fail', 'limit nothing: api', { unknownRules: ['api'] }],
  ['ready', 'fail', 'n1 is leaving', { ready: false, state: 'leaving' }],
  [
    'reload',
    'fail',
    'failed: no such rate',
    { rules: { version: 'abc', refused: 'no such rate' } },
  ],
  [
    'rules',
    'fail',
    'has rules abc, others differ: n2 xyz',
    peer({ settings: { ...SETTINGS, rules: 'xyz' } }),
  ],
  ['rules', 'warn', 'unknown rules version: n2', peer({ settings: null })],
  [
    'limits',
    'warn',
    'this node has 7 limits that were set at run time, and other nodes have more',
    { managedLimits: { count: 7, complete: false } },
  ],
  [
    'limits',
    'warn',
    'limits without effect: rule old: rule "old" is not defined',
    {
      managedLimits: {
        count: 1,
        complete: true,
        withoutEffect: ['rule old: rule "old" is not defined'],
      },
    },
  ],
  [
    'members',
    'fail',
    'this node has found no other node: n2:4001 cannot be reached (ECONNREFUSED)',
    {
      members: [SELF],
      joinProblems: [{ address: 'n2:4001', detail: 'n2:4001 cannot be reached (ECONNREFUSED)' }],
    },
  ],
  ['members', 'fail', 'n2 has failed', peer({ state: 'dead', linked: false })],
  [
    'members',
    'warn',
    'restarted with a new id, and the old one has failed: n2',
    { members: [SELF, { ...PEER, state: 'dead', linked: false }, { ...PEER, id: 'id-3' }] },
  ],
  ['members', 'fail', 'n2 does not answer', peer({ state: 'suspect' })],
  [
    'members',
    'fail',
    'n3 has been missing since 2026-12-23T03:00Z',
    { missing: [{ id: 'id-3', name: 'n3', since: '2026-12-23T03:00:00.000Z' }] },
  ],
  ['members', 'fail', 'not linked: n2', peer({ linked: false })],
  ['members', 'warn', 'joining: n2', peer({ state: 'joining' })],
  ['heard', 'warn', 'n2 1.5 s ago', { ...peer({ heardMsAgo: 1_501 }), isLarge: false }],
  ['heard', 'warn', 'n2 never', peer({ heardMsAgo: null })],
  ['views', 'warn', 'these members have a different ring: n2', peer({ view: 8 })],
  ['clocks', 'warn', 'n2 +251 ms', peer({ clockOffsetMs: 251 })],
  ['clocks', 'fail', 'n2 -1001 ms', peer({ clockOffsetMs: -1_001 })],
  [
    'keys',
    'warn',
    'the key table of demo is 80 % full',
    { keys: { rule: 'demo', rows: 800, rowsMax: 1_000 } },
  ],
  ['event-loop', 'warn', 'lag: 151 ms', { lagMs: 151 }],
  // The lag explains this offset, so the clocks are no second problem.
  ['event-loop', 'warn', 'lag: 400 ms', { ...peer({ clockOffsetMs: -313 }), lagMs: 400 }],
  [
    'settings',
    'warn',
    'copies auto, forget after 10 ms on this node, but different on n2: copies 3, forget after 10 ms',
    withSettings({ copies: 'auto', forgetAfterMs: 10 }, { copies: '3', forgetAfterMs: 10 }),
  ],
  [
    'releases',
    'warn',
    'different releases: n1 0.2.0, n2 0.1.0',
    both({ release: '0.2.0' }, { release: '0.1.0' }),
  ],
  [
    'releases',
    'fail',
    'refused, because they place keys on other nodes or are too old: id-3 (release 0.9.0)',
    { incompatiblePeers: [{ id: 'id-3', release: '0.9.0' }] },
  ],
  ['event-loop', 'fail', 'lag: 501 ms', { lagMs: 501 }],
  ['overload', 'fail', 'because of overload: 9', { overloaded: 9 }],
  [
    'nodes',
    'warn',
    'n2: too slow',
    {
      nodeProblems: [
        { node: 'n2', check: 'event-loop', result: 'warn', detail: 'too slow', mend: 'help it' },
      ],
    },
  ],
  ['partition', 'fail', '2 of 3 possibly live members', { partition: { reached: 2, members: 3 } }],
  [
    'partition',
    'fail',
    'A majority then keeps the full limits if it misses only one member, or has replaced the missing ones',
    { partition: { reached: 6, members: 8 } },
  ],
  ['gossip', 'warn', 'n2 500 ms, 4', peer({ settings: { ...SETTINGS, fanout: 4 } })],
  ['gossip', 'warn', 'n2 501 ms, 3', peer({ settings: { ...SETTINGS, gossipIntervalMs: 501 } })],
]

function peer(change: Partial<MemberReport>): Partial<NodeStatus> {
  return { members: [SELF, { ...PEER, ...change }] }
}

function both(own: Partial<MemberReport>, other: Partial<MemberReport>): Partial<NodeStatus> {
  return {
    members: [
      { ...SELF, ...own },
      { ...PEER, ...other },
    ],
  }
}

function withSettings(own: object, other: object): Partial<NodeStatus> {
  const settings = { ...SETTINGS, ...own }
  return { settings, ...peer({ settings: { ...SETTINGS, ...other } }) }
}

describe('the checks of weir doctor', () => {
  it('all pass for a healthy node, without a fix', () => {
    for (const result of runDoctorChecks(HEALTHY)) {
      expect(result.result, result.check).toBe('pass')
      expect(result).not.toHaveProperty('mend')
    }
  })

  it('all pass for a node without peers', () => {
    const alone = { ...HEALTHY, settings: null, keys: null, members: [{ ...SELF, settings: null }] }
    expect(runDoctorChecks(alone).filter(({ result }) => result !== 'pass')).toEqual([])
  })

  it.each(PROBLEMS)('%s: %s when %s', (check, result, detail, change) => {
    const found = runDoctorChecks({ ...HEALTHY, ...change }).filter(
      (result) => result.result !== 'pass',
    )
    expect(found).toEqual([
      { check, result, detail: expect.stringContaining(detail), mend: expect.any(String) },
    ])
    expect(isHealthy({ ...HEALTHY, ...change })).toBe(['seeds', 'overshoot'].includes(check))
  })

  it.each([
    ['seeds', 'warn', true],
    ['keys', 'warn', false],
    ['of-a-later-release', 'warn', true],
    ['of-a-later-release', 'fail', false],
  ] as const)(
    'beside advice, if another node reports %s as %s, healthy is %s',
    (check, result, is) => {
      const advice = { node: 'n2', check: 'seeds', result: 'warn', detail: '' } as const
      const nodeProblems = [advice, { ...advice, check, result }]
      expect(isHealthy({ ...HEALTHY, restartsAlone: true, nodeProblems })).toBe(is)
    },
  )

  it('each have a test with a problem, except `capacity`, which only informs', () => {
    expect(new Set([...PROBLEMS.map(([check]) => check), 'capacity'])).toEqual(
      new Set(DOCTOR_CHECKS.keys()),
    )
  })

  it('do not need the keys of all members while no key is changed', () => {
    const results = runDoctorChecks({ ...HEALTHY, keyrings: [{ id: 'id-1', keys: ['aa'] }] })
    expect(results.filter(({ result }) => result !== 'pass')).toEqual([])
  })

  it('ignore a member that has left', () => {
    const left = { ...PEER, state: 'left', linked: false, view: 1, heardMsAgo: 9_000 } as const
    expect(
      runDoctorChecks({ ...HEALTHY, members: [SELF, left] }).map(({ result }) => result),
    ).not.toContain('fail')
  })

  it('ignore a missing member whose name has an active one', () => {
    const missing = [{ id: 'id-9', name: 'n2', since: '2026-12-23T03:00:00.000Z' }]
    const results = runDoctorChecks({ ...HEALTHY, missing })
    expect(results.map(({ result }) => result)).not.toContain('fail')
  })

  it('expect heartbeats no more often than the gossip interval', () => {
    const settings = { ...SETTINGS, gossipIntervalMs: 2_000 }
    const members = [SELF, { ...PEER, settings, heardMsAgo: 5_000 }]
    expect(
      runDoctorChecks({ ...HEALTHY, settings, members }).map(({ result }) => result),
    ).not.toContain('warn')
  })

  it('are listed in the help in the same order', () => {
    const documented = COMMAND_NOTES.doctor?.match(/(?<=^ {2})[\w-]+/gm)
    expect(documented).toEqual(['reachable', ...DOCTOR_CHECKS.keys()])
  })
})

describe('advice to forget a member', () => {
  const SPLIT = { partition: { reached: 1, members: 2 } }
  const resultOf = (check: string, change: Partial<NodeStatus>) =>
    DOCTOR_CHECKS.get(check)?.({ ...HEALTHY, ...change })

  it.each([
    ['n2 is unreachable', { ...SPLIT, ...peer({ state: 'dead', linked: false }) }],
    ['n2 is unreachable', peer({ state: 'dead', linked: true })],
    ['n2 does not answer', peer({ state: 'suspect' })],
  ])('is not given if it may be alive: %s', (detail, change) => {
    const mend = expect.not.stringContaining('forget')
    expect(resultOf('members', change)).toEqual({ result: 'fail', detail, mend })
  })

  it('is given if it is known to have ended', () => {
    const ended = peer({ state: 'dead', linked: false })
    expect(resultOf('members', ended)?.mend).toContain('use "weir cluster forget"')
  })

  it('is a warning in a split', () => {
    expect(resultOf('partition', SPLIT)?.mend).toContain(
      'only for a machine that is gone for good: if the member still runs, both sides would use its share',
    )
  })
})

it('names only the worst of many nodes with the same problem', () => {
  const problem = (node: string, check: string, result: 'warn' | 'fail' = 'warn') => {
    return { node, check, result, detail: check, mend: 'fix it' }
  }
  const slow = ['n2', 'n3', 'n4', 'n5'].map((node) => problem(node, 'event-loop'))
  const nodeProblems = [...slow, problem('n6', 'event-loop', 'fail'), problem('n7', 'keys')]
  expect(DOCTOR_CHECKS.get('nodes')?.({ ...HEALTHY, nodeProblems })).toEqual({
    result: 'fail',
    detail: 'n6: event-loop; n2: event-loop; n7: keys; and 3 more like these',
    mend: 'fix it',
  })
})
