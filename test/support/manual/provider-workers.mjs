// One process of workers that use the recipe for a provider. Each takes job after job until the end,
// and prints one line of JSON for each job.
// Arguments: the compiled recipe, the URL of the provider, the number of this process, the number of
// workers, and for how many milliseconds they take new jobs.

const [recipe, providerUrl, processNumber, workerCount, durationMs] = process.argv.slice(2)
const { callProvider } = await import(recipe)
const endMs = performance.now() + Number(durationMs)

/** The estimates that each worker goes through. The largest is 100 times the smallest. */
const ESTIMATES = [10_000, ...Array(4).fill([200, 400, 2_000, 100, 600, 300]).flat()]

async function work(worker) {
  for (let job = worker * 7; performance.now() < endMs; job++) {
    const estimate = ESTIMATES[job % ESTIMATES.length]
    const tokens = Math.ceil(estimate * (0.5 + ((job * 37) % 51) / 100))
    const query = new URLSearchParams({ estimate, tokens, durationMs: 200 + ((job * 613) % 2_800) })
    const startMs = performance.now()
    let waitMs = 0
    await callProvider(estimate, () => {
      waitMs = performance.now() - startMs
      return fetch(`${providerUrl}?${query}&worker=${worker}`, { method: 'POST' })
    })
    console.log(JSON.stringify({ worker, estimate, waitMs }))
  }
}

const first = Number(processNumber) * Number(workerCount)
await Promise.all(Array.from({ length: Number(workerCount) }, (_, at) => work(first + at)))
process.stdout.write('', () => process.exit())
