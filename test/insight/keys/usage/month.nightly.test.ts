import { mkdtemp, readdir, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pino } from 'pino'
import { expect, onTestFinished, test } from 'vitest'
import { USAGE_MB } from '../../../../src/base/options/node-sizes.ts'
import { TopKeys } from '../../../../src/insight/keys/top/top-keys.ts'
import { UsageHistory } from '../../../../src/insight/keys/usage/usage-history.ts'
import { seededFractions } from '../../../support/seeded-fractions.ts'

const MINUTE_MS = 60_000
const MINUTES = 30 * 24 * 60
/** The month ends just before midnight, when two days are stored by minute. */
const START_MS = Date.parse('2026-11-01T00:00:00Z')
const KEYS = 1_000_000
const CHECKS_PER_MINUTE = 100
/** As long as the hash of a key. */
const NAME_LENGTH = 25

test('30 days of a million keys take less than a third of the default size', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'weir-month-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const nameOf = (_rule: string, key: string) => key.padStart(NAME_LENGTH, '#')
  const log = pino({ level: 'silent' })
  const history = new UsageHistory({ folder, bytesMax: USAGE_MB * 1_000_000, nameOf, log })
  const top = new TopKeys(seededFractions(), undefined, (...minute) => history.add(...minute))
  for (let minute = 0; minute < MINUTES; minute++) {
    const nowMs = START_MS + minute * MINUTE_MS
    top.tick(nowMs)
    for (let check = 0; check < CHECKS_PER_MINUTE; check++) {
      const key = `${(minute * CHECKS_PER_MINUTE + check) % KEYS}`
      top.add(key, 1, { rule: 'per-user', allowed: check % 2 === 0, reason: 'under_limit' })
    }
    if (minute % 60 === 59) await history.save(nowMs)
  }
  const names = await readdir(folder)
  const sizes = await Promise.all(names.map(async (name) => (await stat(join(folder, name))).size))
  const megabytes = sizes.reduce((sum, size) => sum + size, 0) / 1_000_000
  console.log(`30 days, ${KEYS} keys, half of the checks refused: ${megabytes.toFixed(1)} MB`)
  expect(names).toHaveLength(30)
  expect(megabytes).toBeLessThan(USAGE_MB / 3)
}, 600_000)
