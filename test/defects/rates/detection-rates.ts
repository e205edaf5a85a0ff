import { groupBy } from '../../../sim/engine/maps.ts'
import { Build } from '../build.ts'
import { GROSS_ERRORS } from '../gross-errors.ts'
import type { SeedResult, SeedsToRun } from './run-seeds.ts'

/**
 * Prints how many random experiments detect each gross error. An experiment counts only if an oracle
 * reports a violation, and if it passes without the defect. Returns whether all experiments pass without
 * a defect and each rate reaches its minimum.
 */
export async function measureRates(
  { seeds, invariants }: SeedsToRun,
  workers: number,
  print: (line: string) => void,
): Promise<boolean> {
  const run = async (build: Build, all: readonly number[]) => {
    const size = Math.ceil(all.length / workers)
    const parts = Array.from({ length: workers }, (_, worker) =>
      all.slice(worker * size, (worker + 1) * size),
    )
    return (
      await Promise.all(parts.map((part) => build.runSeeds({ seeds: part, invariants })))
    ).flat()
  }
  const sound = await Build.of(process.cwd())
  try {
    const control = await run(sound, seeds)
    const failed = control.filter(({ violation, error }) => (violation ?? error) !== undefined)
    print(`without a defect: ${failed.length} of ${seeds.length} experiments fail`)
    for (const { seed, violation, error } of failed)
      print(`  seed ${seed}: ${violation?.what ?? error}`)
    let isMet = failed.length === 0
    for (const defect of GROSS_ERRORS) {
      const counted = control.filter((one) => one.hasOwnerChange || !defect.needsOwnerChange)
      const passed = counted.filter((one) => !failed.includes(one)).map(({ seed }) => seed)
      const build = await sound.with(defect)
      const results = await run(build, passed).finally(() => build.remove())
      const caught = results.filter(({ violation }) => violation !== undefined).length
      const share = caught / Math.max(1, counted.length)
      const among = `${counted.length} experiments${defect.needsOwnerChange ? ' with a change of owner' : ''}`
      print(
        `${defect.name}: caught in ${caught} of ${among} (${Math.floor(100 * share)} %, required: ${100 * defect.caughtShareMin} %)`,
      )
      print(`  ${outcomes(results)}`)
      isMet &&= share >= defect.caughtShareMin
    }
    return isMet
  } finally {
    sound.remove()
  }
}

function outcomes(results: readonly SeedResult[]): string {
  const groups = groupBy(results, ({ violation, error }) => {
    if (violation !== undefined) return `first by invariant ${violation.invariant}`
    return error === undefined ? 'missed' : 'ended by an exception'
  })
  const sorted = [...groups].sort(([, a], [, b]) => b.length - a.length)
  return sorted.map(([outcome, { length }]) => `${length} ${outcome}`).join(', ')
}
