import { test } from 'vitest'
import { expectRecordedSeeds } from './record-runs.ts'

test('a recorded run repeats exactly', { timeout: 600_000 }, () => expectRecordedSeeds(1, 1))
