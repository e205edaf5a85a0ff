import { readFileSync } from 'node:fs'
import { runSecondsIn } from '../harness/cpu-time.ts'
import { LoadGenerator } from '../load/load-generator.ts'
import { KEYS, keyText, NEVER_REFUSED, RULE, rulesYaml } from '../load/workload.ts'
import { interleave, median, ratios } from '../results/interleave.ts'
import { type Benchmark, createFigure, numberText, type Row } from '../results/row.ts'

const OVERRIDES: Row = {
  name: 'http-overrides',
  measures: 'POST /v1/check, a key with an override / a key without, 10,000 overrides',
  unit: '×',
  target: { atMost: 1.05 },
}

/** The difference is small, so it needs many short rounds. */
const ROUNDS_FACTOR = 4
const US_PER_SECOND = 1e6

/** What an override adds to the cost of a check over HTTP. */
export const overrides: Benchmark = {
  name: 'overrides',
  rows: [OVERRIDES],
  async measure(stand, scale) {
    const rules = stand.write('overrides.yaml', rulesYaml(NEVER_REFUSED) + overridesYaml())
    const node = await stand.singleNode(['--rules', rules])
    const generator = new LoadGenerator(stand)
    const contender = (firstKey: number) => {
      const keys = Array.from({ length: KEYS }, (_, number) => keyText(firstKey + number))
      const load = generator.turn(node.url, 'check', [], { keys })
      return async (durationMs: number) => {
        const startSeconds = mainThreadSeconds(node.pid)
        const { requests } = await load(durationMs)
        return ((mainThreadSeconds(node.pid) - startSeconds) / requests) * US_PER_SECOND
      }
    }
    const rounds = { ...scale, rounds: scale.rounds * ROUNDS_FACTOR, roundMs: scale.roundMs / 2 }
    const without = contender(KEYS)
    const turns = await interleave(rounds, { without, own: contender(0), again: without })
    const noise = median(ratios(turns.again, turns.without))
    const note = `${numberText(median(turns.own))} µs, without ${numberText(median(turns.without))} µs; without / without: ${noise.toFixed(3)}`
    const compared = turns.own.map((us, round) => {
      return (2 * us) / ((turns.without[round] as number) + (turns.again[round] as number))
    })
    return { [OVERRIDES.name]: createFigure(compared, note) }
  },
}

/** Overrides with a hundred different limits, which never refuse. */
function overridesYaml(): string {
  const { perSecond, burst } = NEVER_REFUSED
  const items = Array.from({ length: KEYS }, (_, number) => {
    const limit = `{ rate: ${perSecond + (number % 100)}/s, burst: ${burst + (number % 100)} }`
    return `  - { rule: ${RULE}, key: "${keyText(number)}", limits: [${limit}] }\n`
  })
  return `overrides:\n${items.join('')}`
}

/** Only the main thread decides. The others collect garbage and compile at irregular times. */
function mainThreadSeconds(pid: number): number {
  return runSecondsIn(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, 'utf8'))
}
