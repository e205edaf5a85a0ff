import { setTimeout as delay } from 'node:timers/promises'
import { serveJobs } from '../harness/job-process.ts'
import { sendAtRate } from '../load/at-rate.ts'
import { LimiterInstance } from '../load/limiter-instance.ts'
import { requestBytes } from '../load/workload.ts'
import {
  type OfferJob,
  type OfferResult,
  type Outcomes,
  outcomeOf,
  turnOf,
} from '../peers/offer.ts'

// Offers more than the limit, in step with the clock, and counts what becomes of it. Each key is
// asked of all instances in turn. An instance whose connection breaks is left out from then on, as
// a balancer would; what it owed has failed.

serveJobs(async ({ to, route, keys, perSecond, durationMs }: OfferJob): Promise<OfferResult> => {
  const requests = requestBytes(route, keys)
  const instances = to.map((target) => new LimiterInstance(target))
  const counts = keys.map(
    (): Record<keyof Outcomes, number> => ({ allowed: 0, refused: 0, failed: 0 }),
  )
  let open = 0
  await sendAtRate(durationMs, perSecond, (number) => {
    const alive = instances.filter(({ isGone }) => !isGone)
    const { key, at } = turnOf(number, keys.length, Math.max(1, alive.length))
    const count = counts[key] as Record<keyof Outcomes, number>
    const instance = alive[at]
    if (instance === undefined) {
      count.failed += 1
      return
    }
    open += 1
    instance.ask(requests[key] as Buffer, (status) => {
      open -= 1
      count[outcomeOf(status)] += 1
    })
  })
  while (open > 0) await delay(1)
  for (const instance of instances) instance.close()
  return counts
})
