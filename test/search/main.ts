import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgumentsOrPrintUsage } from '../../bench/harness/parse-arguments.ts'
import { setup as useRunFolder } from '../support/run-folder.ts'
import type { Job, Played } from './job.ts'
import { type Plan, planOf, USAGE } from './options.ts'
import { runWorker } from './run-worker.ts'
import { summaryLines } from './summary.ts'

// `npm run search`. It prints each failure at once, and the summary also after Ctrl+C.

async function run({ title, oracles, jobs }: Plan): Promise<void> {
  console.log(title)
  const stop = new AbortController()
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => stop.abort())
  const all: Played[] = []
  const follow = async (job: Job, core: number) => {
    for await (const played of runWorker(job, join(tmpdir(), `${core}.log`), stop.signal)) {
      all.push(played)
      if (played.failure !== undefined) fail(played.failure)
    }
  }
  await Promise.all(
    jobs.map((job, core) => follow(job, core).catch(({ message }) => fail(message))),
  )
  console.log(`\n${summaryLines(oracles, all).join('\n')}`)
}

function fail(text: string): void {
  console.log(`\n${text}`)
  process.exitCode = 1
}

const plan = parseArgumentsOrPrintUsage(planOf, process.argv.slice(2), USAGE)
if (plan !== undefined) {
  const removeRunFolder = useRunFolder()
  await run(plan).finally(removeRunFolder)
}
