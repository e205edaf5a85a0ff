import { seededRandom } from '../../cluster/random.ts'
import { isPermits, type Limit } from './limit.ts'
import { randomLimit, randomLimits } from './random-limits.ts'

/** A rule as it is written in the rules file. */
export interface RuleDefinition {
  readonly name: string
  readonly limits: readonly Limit[]
  readonly match?: { readonly descriptor: Readonly<Record<string, string>> }
  readonly key?: string
  readonly mode?: 'shadow'
  readonly block?: string
  readonly drain_on_deny?: boolean
  readonly limits_from_request?: boolean
}

export const BLOCK_MS = 1_000

const ACTIONS = [{}, {}, { block: `${BLOCK_MS}ms` }, { drain_on_deny: true }]
const random = seededRandom(1)

/** The same in each run, so that a seed repeats a sequence. */
export const RULES: readonly RuleDefinition[] = Array.from({ length: 32 }, (_, index) => ({
  name: `rule-${index}`,
  limits: randomLimits(random),
  ...ACTIONS[index % ACTIONS.length],
  ...(index % 8 < 4 ? { limits_from_request: true } : {}),
}))

/** Most are short, so that a check can wait for its tokens. */
const PERIODS = ['1s', '2s', '2s', '4s', '4s', '40s', 'd']

function anyLimit(): Limit {
  return randomLimit(random, PERIODS)
}

function limitThat(isWanted: (limit: Limit) => boolean): Limit {
  for (;;) {
    const limit = anyLimit()
    if (isWanted(limit)) return limit
  }
}

const bucket = () => limitThat(({ algorithm }) => algorithm === undefined)
const leaky = () => limitThat(({ algorithm }) => algorithm === 'leaky-bucket')
const permits = () => limitThat(isPermits)
const rate = () => limitThat((limit) => !isPermits(limit))
const perRegion = (limit: Limit): Limit => ({ ...limit, per: 'region' })

const SHAPES: readonly (() => readonly Limit[])[] = [
  () => [bucket()],
  () => [rate()],
  () => [rate(), rate()],
  () => [leaky()],
  () => [permits()],
  () => [permits(), rate()],
  () => [rate(), perRegion(rate())],
  () => [anyLimit(), perRegion(leaky())],
  () => [permits(), perRegion(rate())],
]

const BLOCK = { block: `${BLOCK_MS}ms` }
const DRAIN = { drain_on_deny: true }
const SHADOW = { mode: 'shadow' } as const
const PROPERTIES = [
  {},
  {},
  {},
  BLOCK,
  BLOCK,
  DRAIN,
  { ...BLOCK, ...DRAIN },
  SHADOW,
  { ...SHADOW, ...BLOCK },
  { ...SHADOW, ...DRAIN },
]

/**
 * The rules of checks with several steps: each shape of limits with each set of properties. A rule
 * applies to requests and Envoy's descriptors that have a value with its name, which is the key.
 */
export const COMBINED_RULES: readonly RuleDefinition[] = [
  ...SHAPES.flatMap((shape) =>
    PROPERTIES.map((properties) => ({ limits: shape(), ...properties })),
  ),
  // The documentation does not say where a block applies if all limits are per region.
  ...[bucket(), rate(), permits()].map((limit) => ({ limits: [perRegion(limit)] })),
].map((rule, index) => {
  const name = `r${index}`
  return { name, match: { descriptor: { [name]: '*' } }, key: `{descriptor.${name}}`, ...rule }
})
