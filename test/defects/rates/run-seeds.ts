import { boundedOracles, ORACLES } from '../../../sim/checkers/all.ts'
import type { Oracle } from '../../../sim/checkers/oracle.ts'
import { getOrCreate } from '../../../sim/engine/maps.ts'
import { runExperiment } from '../../../sim/engine/run-experiment.ts'
import { drawExperiment } from '../../../sim/swarm/draw-experiment.ts'
import { overshootBoundOf } from '../../../sim/swarm/overshoot-bound.ts'

// Runs in its own process, inside a build that may have a defect. It runs each random experiment until
// its first violation, and prints one line of JSON.

export interface SeedsToRun {
  readonly seeds: readonly number[]
  /** Only the oracles of these invariants watch. If it is empty, all do. */
  readonly invariants: readonly number[]
}

export interface SeedResult {
  readonly seed: number
  readonly violation?: { readonly invariant: number; readonly what: string }
  /** The run has thrown this error before any violation. */
  readonly error?: string
  /** Two processes have admitted a key that has one decider at a time. */
  readonly hasOwnerChange: boolean
}

function runSeed(seed: number, invariants: readonly number[]): SeedResult {
  const experiment = drawExperiment(seed)
  let result: SeedResult = { seed, hasOwnerChange: false }
  const stopping = (oracle: Oracle): Oracle => {
    const report = (what: string) => {
      result = { violation: { invariant: oracle.invariant, what }, ...result }
      throw new Error(what)
    }
    return { ...oracle, watch: (context) => oracle.watch({ ...context, report }) }
  }
  const oracles = [...ORACLES, ...boundedOracles(overshootBoundOf(experiment))].filter(
    ({ invariant }) => invariants.length === 0 || invariants.includes(invariant),
  )
  const onOwnerChange = () => {
    result = { ...result, hasOwnerChange: true }
  }
  try {
    runExperiment(experiment, [ownerChanges(onOwnerChange), ...oracles.map(stopping)])
  } catch (error) {
    if (result.violation === undefined) return { ...result, error: String(error) }
  }
  return result
}

/** Reports no violations. A fallback and an owner that has restarted count as other owners. */
function ownerChanges(onChange: () => void): Oracle {
  return {
    invariant: 0,
    name: 'owner changes',
    watch({ world, experiment }) {
      const owned = experiment.rules.filter(({ regions }) => regions !== 'lease')
      const firstOwners = new Map<string, string>()
      return {
        onAdmission({ node, rule, key, lease }) {
          if (lease !== undefined || !owned.some(({ name }) => name === rule)) return
          const owner = `${node} ${world.startCount(node)}`
          if (getOrCreate(firstOwners, `${rule}/${key}`, () => owner) !== owner) onChange()
        },
      }
    },
  }
}

const input: unknown = JSON.parse(process.argv[2] ?? '')
const { seeds, invariants } = input as SeedsToRun
console.log(JSON.stringify(seeds.map((seed) => runSeed(seed, invariants))))
