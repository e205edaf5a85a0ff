import { pino } from 'pino'
import { describe, expect, test } from 'vitest'
import { ALLOTMENT_MS, ALLOTMENTS_MAX } from '../../../../cluster/regions/resource-limits.ts'
import { ASSIGNMENT_SECONDS } from '../../../../src/core/node/allotments/envoy-bucket.ts'
import { bucketOf, type QuotaClient } from '../../../support/envoy/quotas/quota-client.ts'
import { encodeReport } from '../../../support/envoy/quotas/quota-messages.ts'
import {
  bucketWith,
  exchange,
  limitOf,
  SOON,
  startQuotaNode,
} from '../../../support/envoy/quotas/quota-node.ts'
import { postCheck } from '../../../support/http/http-servers.ts'
import { nodesToClose } from '../../../support/in-process/nodes-to-close.ts'
import type { TestNodeSettings } from '../../../support/in-process/test-node.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

const RULES = `
version: 1
rules:
  - name: per-user
    match: { domain: shop, descriptor: { user: "*" } }
    key: "{descriptor.user}"
    limits: [{ rate: 100/s, burst: 40 }]
  - name: per-app
    match: { domain: shop, descriptor: { tenant: "*", app: "*" } }
    key: "{descriptor.tenant}/{descriptor.app}"
    limits: [{ rate: 50/s, burst: 20 }]
  - name: per-team
    match: { descriptor: { team: "*" } }
    key: "{descriptor.team}"
    limits: [{ rate: 10/s, burst: 80 }]
  - name: all-teams
    match: { descriptor: { team: "*" } }
    key: "{rule}"
    limits: [{ rate: 200/s, burst: 30 }]
  - name: trial
    mode: shadow
    match: { descriptor: { trial: "*" } }
    key: "{descriptor.trial}"
    limits: [{ rate: 1/s }]
  - name: strict
    match: { descriptor: { strict: "*" } }
    key: "{header.x-user}"
    limits: [{ rate: 1/s }]
  - name: lenient
    match: { descriptor: { lenient: "*" } }
    key: "{header.x-user}"
    on_missing_key: skip
    limits: [{ rate: 1/s }]
  - name: exports
    match: { descriptor: { export: "*" } }
    key: "{descriptor.export}"
    limits: [{ rate: 100/day }]
  - name: logins
    match: { descriptor: { login: "*" } }
    key: "{descriptor.login}"
    limits: [{ rate: 5/m }]
    block: 5m
overrides:
  - { rule: per-user, key: root, limits: unlimited }
`

const CONFIG = `
domain: edge
descriptors:
  - key: tenant
    descriptors:
      - key: app
        rate_limit: { unit: second, requests_per_unit: 60 }
  - key: export
    rate_limit: { unit: day, requests_per_unit: 100 }
  - key: free
    rate_limit: { unlimited: true }
  - key: banned
    rate_limit: { unit: second, requests_per_unit: 0 }
  - key: trial
    shadow_mode: true
    rate_limit: { unit: second, requests_per_unit: 1 }
`

const { write } = temporaryFolder()
const rules = write('rules.yaml', RULES)
const rlsConfig = write('edge.yaml', CONFIG)
const nodes = nodesToClose()

async function start(options: Partial<TestNodeSettings> = {}) {
  const started = await startQuotaNode({ rules, rlsConfig, ...options })
  nodes.push(started.node)
  const scrape = async () => (await started.node.admin.inject('/metrics')).body
  return { ...started, envoy: started.connect(), scrape }
}

const ann = { bucket: bucketOf('ann') }
const lastLimit = ({ actions }: QuotaClient) => limitOf(actions.at(-1))
const limit = (rate: number, burst: number) => ({ rate: expect.closeTo(rate, 1), burst })

describe('a bucket', () => {
  test('that is not UTF-8 gets no action, which Envoy could not read, but a warning', async () => {
    const lines: string[] = []
    const log = pino({ level: 'warn' }, { write: (line) => void lines.push(line) })
    const { envoy, weir } = await start({ log })
    const usages = [bucketOf('j?rg'), bucketOf('ann')].map((bucket) => {
      return { bucket, elapsedMs: 0, allowed: 1, denied: 0 }
    })
    const report = Buffer.from(encodeReport({ domain: 'shop', usages }))
    report[report.indexOf('j?rg') + 1] = 0xf6
    envoy.send(report)
    await expect.poll(() => envoy.actions.length, SOON).toBeGreaterThan(0)
    for (const { bucket } of envoy.actions) expect(bucket).toEqual(bucketOf('ann'))
    const warning = expect.stringContaining('its value of user is not UTF-8')
    expect(lines).toContainEqual(warning)
    expect(await weir('quotas')).toContainEqual(warning)
  })

  test.each([
    ['a rules file', 'shop', limit(50, 20)],
    ['--rls-config', 'edge', limit(60, 60)],
  ])('gets the limit of %s, in any order of its entries', async (_source, domain, expected) => {
    const { connect } = await start()
    for (const texts of [
      ['tenant=a', 'app=x'],
      ['app=x', 'tenant=b'],
    ]) {
      expect(await exchange(connect(), { bucket: bucketWith(...texts) }, domain)).toEqual(expected)
    }
  })

  test.each([
    ['no rule matches', 'shop', ['other=x'], 'allow'],
    ['no rule has its domain', 'other', ['user=ann'], 'allow'],
    ['it has a further entry', 'shop', ['user=ann', 'other=x'], 'allow'],
    ['its key is unlimited', 'shop', ['user=root'], 'allow'],
    ['its rule is in shadow mode', 'shop', ['trial=x'], 'allow'],
    ['its key is missing', 'shop', ['strict=x'], 'deny'],
    ['its rule skips a missing key', 'shop', ['lenient=x'], 'allow'],
    ['no configured limit matches', 'edge', ['tenant=a'], 'allow'],
    ['its configured limit is unlimited', 'edge', ['free=x'], 'allow'],
    ['its configured limit is 0', 'edge', ['banned=x'], 'deny'],
    ['its configured limit is in shadow mode', 'edge', ['trial=x'], 'allow'],
  ])('has no quota if %s', async (_case, domain, texts, expected) => {
    const { envoy, weir } = await start()
    expect(await exchange(envoy, { bucket: bucketWith(...texts) }, domain)).toBe(expected)
    expect((await weir('quotas'))[1]).toBe('no Envoy has a quota')
  })

  test.each([{ mode: 'shadow' }, { rlsSettings: { SHADOW_MODE: 'true' } }] as const)(
    'allows everything on a node with %j',
    async (options) => {
      const { envoy } = await start(options)
      expect(await exchange(envoy, ann)).toBe('allow')
      expect(await exchange(envoy, { bucket: bucketWith('banned=x') }, 'edge')).toBe('allow')
    },
  )

  test('of two rules gets the lowest rate and the lowest burst', async () => {
    const { envoy } = await start()
    expect(await exchange(envoy, { bucket: bucketWith('team=red') })).toEqual(limit(10, 30))
  })
})

describe('a limit that is set at run time', () => {
  test.each([
    ['key', ['--key', 'ann']],
    ['rule', []],
  ])('for the %s applies without a report', async (_target, selection) => {
    const { envoy, weir } = await start()
    expect(await exchange(envoy, ann)).toEqual(limit(100, 40))
    const set = async (rate: string, burst: string) => {
      const limits = ['--limits', rate, '--burst', burst]
      expect(await weir('limits', 'set', '--rule', 'per-user', ...selection, ...limits)).toContain(
        'ok',
      )
    }
    await set('20/s', '10')
    await expect.poll(() => lastLimit(envoy), SOON).toEqual(limit(20, 10))
    await set('300/s', '90')
    await expect.poll(() => lastLimit(envoy), SOON).toEqual(limit(300, 90))
  })

  test('blocks a key until it is removed', async () => {
    const { envoy, weir, clock } = await start()
    await exchange(envoy, ann)
    await weir('limits', 'block', '--rule', 'per-user', '--key', 'ann')
    await expect.poll(() => lastLimit(envoy), SOON).toBe('deny')
    clock.skip(ALLOTMENT_MS)
    await weir('limits', 'rm', '--rule', 'per-user', '--key', 'ann')
    await expect.poll(() => lastLimit(envoy), SOON).toEqual(limit(100, 40))
  })
})

describe('a bucket under a counted limit', () => {
  const exports = { bucket: bucketWith('export=ann') }
  const lastBursts = ({ actions }: QuotaClient) => {
    return actions.slice(-2).map((action) => Object(limitOf(action)).burst ?? limitOf(action))
  }

  async function afterSixty() {
    const started = await start()
    await exchange(started.envoy, exports)
    started.envoy.report([{ ...exports, allowed: 60, elapsedMs: 5_000 }])
    const explain = () => started.weir('explain', '--rule', 'exports', '--key', 'ann')
    await expect.poll(async () => (await explain()).join(), SOON).toContain('in use 60')
    return started
  }

  test('is denied while its limit is below its use, and gets the rest when that expires', async () => {
    const { envoy, weir, clock } = await afterSixty()
    const change = ['--rule', 'exports', '--key', 'ann', '--limits', '50/day', '--until', '10s']
    expect(await weir('limits', 'set', ...change)).toContain('ok')
    await expect.poll(() => lastLimit(envoy), SOON).toBe('deny')
    clock.skip(10_000)
    await expect.poll(() => lastLimit(envoy), SOON).toMatchObject({ burst: 40 })
  })

  test('starts again with what a raised limit leaves', async () => {
    const { envoy, weir } = await afterSixty()
    await weir('limits', 'set', '--rule', 'exports', '--limits', '500/day')
    await expect.poll(() => lastLimit(envoy), SOON).toEqual(limit(500 / 86_400, 100))
    envoy.report([{ ...exports, allowed: 10, elapsedMs: 5_000 }])
    await expect.poll(() => lastBursts(envoy), SOON).toEqual(['deny', 430])
  })
})

test.each([
  ['user=ann', undefined],
  ['trial=x', 'mode: shadow of rule trial does not work with quotas'],
  ['export=ann', 'calendar-window of rule exports does not work with quotas'],
  ['team=red', 'several rules of rule per-team does not work with quotas'],
  ['login=ann', 'block of rule logins does not work with quotas'],
])('weir quotas says what does not work for the bucket %s', async (text, warning) => {
  const { envoy, weir } = await start()
  await exchange(envoy, { bucket: bucketWith(text) })
  const warnings = (await weir('quotas')).filter((line) => line.startsWith('warning'))
  expect(warnings).toEqual(warning ? [expect.stringContaining(warning)] : [])
})

test('a rollout counts the requests that Envoys report', async () => {
  const { envoy, weir } = await start()
  expect(await weir('rollout', 'start', '--rule', 'per-user', '--limits', '200/s')).toContain('ok')
  await exchange(envoy, { ...ann, allowed: 70, denied: 3 })
  const counts = async () => (await weir('rollout', 'status', '--json')).join()
  await expect.poll(counts).toContain('"checks":73,"refused":3')
})

describe('weir explain', () => {
  test.each([
    ['a rules file', 'shop', []],
    ['--rls-config', 'edge', []],
    ['the key', 'shop', ['--rule', 'exports', '--key', 'ann', '--limits', '500/day']],
  ])('shows the reported requests of a slow limit of %s', async (_source, domain, change) => {
    const { envoy, weir } = await start()
    if (change.length > 0) expect(await weir('limits', 'set', ...change)).toContain('ok')
    const bucket = bucketWith('export=ann')
    await exchange(envoy, { bucket, allowed: 1 }, domain)
    envoy.report([{ bucket, allowed: 29, denied: 7, elapsedMs: 5_000 }], domain)
    const explain = async () => {
      return (await weir('explain', '--domain', domain, '--descriptor', 'export=ann')).join()
    }
    await expect.poll(explain, SOON).toContain('in use 30')
  })

  test.each(['shop', 'edge'])('names the rule and key of a bucket in %s', async (domain) => {
    const { envoy, weir } = await start()
    await exchange(envoy, { bucket: bucketWith('app=x', 'tenant=a') }, domain)
    const [{ rule, key }] = JSON.parse((await weir('quotas', '--json'))[1] ?? '').quotas
    const entries = ['--descriptor', 'tenant=a', '--descriptor', 'app=x']
    const lines = await weir('explain', '--domain', domain, ...entries)
    expect(lines.join('\n')).toContain(`rule ${rule}   MATCH   key "${key}"`)
    const listed = await weir('quotas', '--rule', rule, '--key', key)
    expect(listed.filter((line) => !line.startsWith('warning'))).toHaveLength(3)
  })
})

describe('the limit of a key', () => {
  test('is shared with checks by HTTP', async () => {
    const { envoy, node, clock } = await start()
    expect(await exchange(envoy, ann)).toEqual(limit(100, 40))
    const check = async () => (await postCheck(node.app, { rule: 'per-user', key: 'ann' })).json()
    const isAllowed = async () => {
      clock.skip(100)
      return (await check()).allowed
    }
    await expect.poll(isAllowed, SOON).toBe(true)
    await expect
      .poll(async () => {
        await isAllowed()
        return Object(lastLimit(envoy)).rate
      }, SOON)
      .toBeLessThan(100)
  })

  test('goes to another Envoy when a stream has ended, after its last assignment', async () => {
    const { envoy, connect, clock, weir } = await start()
    await exchange(envoy, ann)
    envoy.end()
    expect(await envoy.ended).toBe('OK')
    expect(await weir('quotas')).toEqual(['ok', 'no Envoy is connected for quotas'])
    const endedMs = clock.nowMs()
    const next = connect()
    expect(await exchange(next, ann)).toMatchObject({ rate: 0 })
    await expect
      .poll(() => {
        clock.skip(100)
        return Object(lastLimit(next)).rate
      }, SOON)
      .toBeCloseTo(100)
    expect(clock.nowMs() - endedMs).toBeGreaterThan((ASSIGNMENT_SECONDS - 1) * 1_000)
  })
})

test('a rule with a limit for each region has one quota', async () => {
  const limits = [{ rate: '100/s' }, { rate: '50/s', per: 'region' }]
  const rule = { name: 'api', match: { descriptor: { user: '*' } }, key: '{rule}', limits }
  const { envoy, weir } = await start({ rules: { version: 1, rules: [rule] } })
  expect(await exchange(envoy, ann)).toEqual(limit(50, 50))
  expect(JSON.parse((await weir('quotas', '--json'))[1] ?? '').quotas).toHaveLength(1)
})

describe('the metrics', () => {
  test('count reported requests, and show the unused rate', async () => {
    const { envoy, scrape } = await start()
    await exchange(envoy, { ...ann, allowed: 25, denied: 3, elapsedMs: 1_000 })
    const text = await scrape()
    expect(text).toContain('quota_requests_total{rule="per-user",result="allowed"} 25\n')
    expect(text).toContain('quota_requests_total{rule="per-user",result="denied"} 3\n')
    expect(text).toContain('quota_unused_ratio{rule="per-user"} 0.75\n')
    envoy.end()
    await envoy.ended
    expect(await scrape()).not.toContain('quota_unused_ratio{')
  })

  test('show how long a second Envoy waits for its share', async () => {
    const { envoy, connect, clock, scrape } = await start()
    await exchange(envoy, ann)
    await exchange(connect(), ann)
    await expect
      .poll(() => {
        clock.skip(250)
        return scrape()
      }, SOON)
      .toContain('quota_follow_seconds_count 1\n')
    const seconds = Number(/quota_follow_seconds_sum (.*)/.exec(await scrape())?.[1])
    expect(seconds).toBeGreaterThan(ASSIGNMENT_SECONDS - 1)
    expect(seconds).toBeLessThan(15)
  })

  test('count buckets for which the node has no room', async () => {
    const { envoy, scrape } = await start()
    const batch = 500
    for (let first = 0; first <= ALLOTMENTS_MAX; first += batch) {
      const length = Math.min(batch, ALLOTMENTS_MAX + 1 - first)
      envoy.report(
        Array.from({ length }, (_, at) => ({ bucket: bucketWith(`other=${first + at}`) })),
      )
    }
    await expect.poll(() => lastLimit(envoy), SOON).toBe('abandon')
    expect(await scrape()).toContain('quota_dropped_total 1\n')
  })
})
