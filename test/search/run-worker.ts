import { open } from 'node:fs/promises'
import { setTimeout as delay } from 'node:timers/promises'
import type { Job, Played, Progress } from './job.ts'
import { startVitest } from './vitest-process.ts'

const POLL_MS = 200
/** Several times what the longest experiment and its shortening take. */
const HANG_MS = 15 * 60_000

/**
 * Runs a job in its own process, which appends its progress to the file `log`. Yields each experiment.
 *
 * @throws Error if the process crashes or hangs.
 */
export async function* runWorker(job: Job, log: string, stop: AbortSignal): AsyncGenerator<Played> {
  const file = await open(log, 'w+')
  const variables = { SEARCH_JOB: JSON.stringify({ job, log }) }
  const worker = startVitest(['--config=test/search/vitest.config.ts'], variables)
  let errors: readonly string[] | undefined
  let last: Progress | undefined
  let lastMs = performance.now()
  let unfinishedLine = ''
  while (errors === undefined) {
    if (stop.aborted || performance.now() - lastMs > HANG_MS) worker.kill()
    errors = await Promise.race([worker.errors, delay(POLL_MS, undefined)])
    // Each read continues where the previous one has ended.
    const lines = (unfinishedLine + (await file.readFile('utf8'))).split('\n')
    unfinishedLine = lines.pop() ?? ''
    for (const line of lines) {
      last = JSON.parse(line) as Progress
      lastMs = performance.now()
      if (last.type === 'played') yield last
    }
  }
  await file.close()
  if (errors.length === 0 || stop.aborted) return
  const again =
    last?.type === 'started'
      ? [`replay: npm run search -- --only ${last.oracle} --seed ${last.seed} --seeds 1`]
      : []
  throw new Error(['FAILED: a worker has crashed or hung', ...errors, ...again].join('\n  '))
}
