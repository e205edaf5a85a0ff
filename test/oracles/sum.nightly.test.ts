import { test } from 'vitest'
import { expectJudgedShare, newSeeds, runOracle, TIMEOUT_MS } from './run-oracle.ts'
import { ALL_CHOICES } from './sum/draw-sequence.ts'
import { sumModel } from './sum/sum-model.ts'

/** `SUM_RULES`, `SUM_ARRIVALS`, `SUM_ALGORITHMS` and `SUM_NODES` replace the choices: `SUM_NODES=3,18`. */
const filters = Object.entries(ALL_CHOICES).flatMap(([name, all]): [string, unknown][] => {
  const variable = `SUM_${name.toUpperCase()}`
  const values = process.env[variable]?.split(',')
  if (values === undefined) return []
  if (name === 'nodes') return [[name, values.map(Number)]]
  if (values.every((value) => all.includes(value))) return [[name, values]]
  throw new Error(`${variable} has an unknown value: use some of ${[...new Set(all)]}`)
})

test(
  'what remains is the limit minus the sum, however changes arrive',
  async () => {
    const coverage = await runOracle('sum', sumModel(Object.fromEntries(filters)), newSeeds(300))
    if (filters.length === 0) expectJudgedShare('sum', coverage)
  },
  TIMEOUT_MS,
)
