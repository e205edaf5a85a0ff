import { appendFileSync } from 'node:fs'
import { test } from 'vitest'
import type { Job, Progress } from './job.ts'
import { replay, search } from './search.ts'

// The search on one core. It runs in Vitest, whose fake timers give complete nodes their virtual time.

const { job, log } = JSON.parse(process.env.SEARCH_JOB ?? '') as { job: Job; log: string }
const report = (progress: Progress) => appendFileSync(log, `${JSON.stringify(progress)}\n`)

test('the search', () => ('replay' in job ? replay(job.replay, report) : search(job, report)))
