import { parseArgs } from 'node:util'
import { type Outcome, RULES } from './flood.ts'
import { CLIENT_TIMEOUTS_MS, FLOODS_OF_THE_MANUAL, searchWorstFlood } from './search.ts'

// `npm run floods` prints the requests above the limit of the worst flood that a search finds.

const { values } = parseArgs({
  options: {
    pods: { type: 'string', default: '6,40,100' },
    /** For each cell. */
    floods: { type: 'string', default: `${FLOODS_OF_THE_MANUAL}` },
    seed: { type: 'string', default: '1' },
    'timeouts-ms': { type: 'string', default: CLIENT_TIMEOUTS_MS.join() },
    /** Prints each flood and its outcome. */
    verbose: { type: 'boolean', default: false },
  },
})
const sizes = values.pods.split(',').map(Number)
const timeoutsMs = values['timeouts-ms'].split(',').map(Number)
const search = { floods: Number(values.floods), seed: Number(values.seed), timeoutsMs }

function printRow(cells: readonly string[]): void {
  console.log(`| ${cells.join(' | ')} |`)
}

function onOutcomes(outcomes: readonly Outcome[]): void {
  const results = outcomes.map(({ excess, deciders }) => `${Math.round(excess)} by ${deciders}`)
  if (values.verbose) console.error(results.join(', '), JSON.stringify(outcomes[0]?.flood))
}

console.log(`Requests above the limit in the worst of ${search.floods} floods:\n`)
printRow(['fault', 'rule', ...sizes.map((pods) => `${pods} pods`)])
printRow(['---', '---', ...sizes.map(() => '---:')])
for (const fault of ['a split', 'a lost zone'] as const) {
  const bySize = sizes.map((pods) => searchWorstFlood({ ...search, fault, pods, onOutcomes }))
  for (const [at, { name }] of RULES.entries())
    printRow([
      fault,
      name,
      ...bySize.map((worst) => `${Math.round((worst[at] as Outcome).excess)}`),
    ])
}
