import { copyFileSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { folderOfTest } from '../support/temporary-folder.ts'
import { restore } from './backup-requests.ts'
import { startTestNode, type TestNode } from './frozen.ts'
import { releasesSince, samplesOf } from './samples.ts'
import { DATED_USE, FIRST_MS, GRANTS } from './scenario.ts'

// Grants, counts with dates, and limits that end.

const HOUR_MS = 3_600_000
const rule = 'monthly'
const { lastMonth, lastWeek, thisWeek, today } = DATED_USE

const peek = (node: TestNode, key: string) => node.check({ rule, key, cost: 0 })

describe.each(releasesSince('0.6.0'))('release %s:', (release) => {
  const { pathOf } = samplesOf(release)

  async function open(source: 'directory' | 'backup' | 'csv' | 'ndjson', hours = 1) {
    const { folder } = folderOfTest()
    const copyOf = (name: string) => {
      copyFileSync(pathOf(name), join(folder, name))
      return join(folder, name)
    }
    const node = await startTestNode({
      rules: [{ name: rule, limits: [{ rate: '1000/month', timezone: 'Europe/Berlin' }] }],
      clock: { nowMs: () => FIRST_MS + hours * HOUR_MS },
      ...(source === 'directory' && {
        snapshotFile: copyOf('quota-snapshot.bin'),
        limitsFile: copyOf('quota-limits.log'),
      }),
    })
    onTestFinished(() => node.close())
    if (source === 'backup') await restore(node, readFileSync(pathOf('quota.backup')))
    else if (source !== 'directory')
      await node.admin.inject({
        method: 'POST',
        url: '/api/v1/rate-limits/import',
        headers: { 'content-type': 'text/plain' },
        payload: readFileSync(pathOf(`quota-limits.${source}`)),
      })
    return node
  }

  describe.each(['directory', 'backup'] as const)('its %s', (source) => {
    test('has a grant, and neither that nor a revoked one can be repeated', async () => {
      const node = await open(source)
      const [{ key, amount }] = GRANTS
      expect(await peek(node, key)).toMatchObject({ remaining: 1_000 + amount })
      for (const payload of GRANTS)
        await node.admin.inject({ method: 'POST', url: '/api/v1/grants', payload })
      expect(await peek(node, key)).toMatchObject({ remaining: 1_000 + amount })
    })

    test('has the usage of this month and of the last one', async () => {
      const node = await open(source)
      const used = lastWeek.cost + thisWeek.cost + today.cost
      expect(await node.usage({ rule, keys: ['dated'] })).toMatchObject([
        { usage: [{ used, previous: { used: lastMonth.cost } }] },
      ])
    })

    test.each([
      ['week', thisWeek.cost + today.cost],
      ['day', today.cost],
    ])('says what was used this %s', async (period, used) => {
      const node = await open(source)
      const limits = [{ rate: `1000/${period}`, timezone: 'Europe/Berlin' }]
      await node.reload([{ name: rule, limits }])
      expect(await peek(node, 'dated')).toMatchObject({ remaining: 1_000 - used })
    })

    test.each([
      [1, 0],
      [3, 80],
      [5, 50],
    ])('has limits that end: after %i hours, the limit is %i', async (hours, limit) => {
      const node = await open(source, hours)
      for (const key of ['acme', 'team-a']) expect(await peek(node, key)).toMatchObject({ limit })
    })
  })

  test.each(['csv', 'ndjson'] as const)('its export in %s has limits that end', async (format) => {
    const { admin } = await open(format)
    const entry = {
      limits: [{ rate: '0/s' }],
      afterwards: [{ limits: [{ rate: '80/month' }] }, { limits: [{ rate: '50/month' }] }],
    }
    expect((await admin.inject('/api/v1/rate-limits')).json().limits).toMatchObject([entry, entry])
  })
})
