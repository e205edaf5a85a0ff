// The times at the end of a test run. CI sets TEST_BUDGET_MINUTES, so that a suite does not outgrow
// its budget unnoticed. A run that takes longer still passes, because the machine may be busy.

const SLOWEST_FILES = 10

/** Lines with the slowest of Vitest's test modules, and the time since the start of this process. */
export function timeLines(files) {
  const slowest = files
    .map((file) => {
      const { collectDuration, duration } = file.diagnostic()
      return { name: file.relativeModuleId, ms: collectDuration + duration }
    })
    .sort((one, other) => other.ms - one.ms)
    .slice(0, SLOWEST_FILES)
    .map(({ name, ms }) => `${(ms / 1_000).toFixed(1).padStart(8)} s  ${name}`)
  const seconds = Math.round(process.uptime())
  const total = `total time: ${Math.floor(seconds / 60)} min ${seconds % 60} s`
  const budget = process.env.TEST_BUDGET_MINUTES
  const verdict = `${seconds > 60 * Number(budget) ? 'ABOVE' : 'within'} the budget of ${budget} min`
  return ['slowest files:', ...slowest, budget === undefined ? total : `${total}, ${verdict}`]
}
