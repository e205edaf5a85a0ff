import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, type TestContext, test } from 'vitest'
import type { UsageHistory } from '../../../src/insight/keys/usage/usage-history.ts'
import { expectEveryStopToKeepPromises } from '../../base/stops/every-stop.ts'
import {
  BUSY_HOUR,
  LARGE_BYTES,
  SMALL_BYTES,
  startUsage,
  THREE_DAYS,
  usageIn,
} from '../../base/stops/usage-stories.ts'
import { releasedCommand, releaseMissing } from './released-build.ts'

// The code of release 0.3.0 writes usage and this build starts with it.

async function releasedHistory({ skip }: TestContext): Promise<typeof UsageHistory> {
  const missing = releaseMissing('0.3.0')
  skip(missing !== undefined, missing)
  const sources = join(releasedCommand('0.3.0'), '../../../src')
  return (await import(join(sources, 'limited-keys/usage/usage-history.ts'))).UsageHistory
}

const STORIES = [
  { name: 'three days', minutes: THREE_DAYS, bytesMax: LARGE_BYTES },
  { name: 'a busy hour', minutes: BUSY_HOUR, bytesMax: SMALL_BYTES },
]
const BUILDS = { timeout: 600_000 }

test.for(STORIES)('an upgrade after any stop of 0.3.0 in $name', BUILDS, async (story, context) => {
  const Released = await releasedHistory(context)
  await expectEveryStopToKeepPromises({
    isCareless: true,
    async write(folder, promises) {
      await usageIn(folder, story.bytesMax, Released).write(story.minutes, promises)
    },
    start: (folder) => startUsage(folder),
  })
})

test.for(['new', 'counted'])(
  'any stop while hours of 0.3.0 are joined with its %s minutes',
  BUILDS,
  async (kind, context) => {
    const Released = await releasedHistory(context)
    await expectEveryStopToKeepPromises({
      async prepare(folder) {
        const { write } = usageIn(folder, SMALL_BYTES, Released)
        const minutesPath = join(folder, 'usage', '2026-12-20.minutes')
        const items = await write([0, 1, 2])
        const minutes = readFileSync(minutesPath)
        if (kind === 'new') items.push(...(await write([3, 4])))
        else {
          items.push(...(await usageIn(folder, LARGE_BYTES, Released).write([2_880])))
          // As if the compaction had not removed them yet.
          writeFileSync(minutesPath, minutes)
        }
        const names = readdirSync(dirname(minutesPath)).slice(0, 2)
        expect(names).toEqual(['2026-12-20.hours', '2026-12-20.minutes'])
        return items
      },
      async write(folder, promises) {
        await usageIn(folder, LARGE_BYTES).write([5], promises)
      },
      start: (folder) => startUsage(folder),
    })
  },
)
