import type { PartitionLimit } from '../../../cluster/partition/partition-policy.ts'
import { DEFAULT_ON_PARTITION, type OnPartition } from '../../../src/core/limiter/policy.ts'
import type { Point } from '../../charts/axis.ts'
import { barChart } from '../../charts/bar-chart.ts'
import {
  formatBoundShare,
  formatNumber,
  formatPercent,
  roundTo,
} from '../../charts/format-number.ts'
import { lineChart } from '../../charts/line-chart.ts'
import { type Fact, type Figure, type Finding, type Table, tableOf } from '../../charts/report.ts'
import { COLOURS } from '../../charts/theme.ts'
import { B, R } from '../../scenarios/scenario.ts'
import {
  boundOfSplit,
  eachAlone,
  type Sides,
  SPLIT_FORMULAS,
  splitInTwo,
} from '../../scenarios/splits.ts'
import { seedsFrom } from '../forecast/fault-run.ts'
import { checksPerSplit, forecastSplit } from '../forecast/split-forecast.ts'
import { HONEST_SHARE } from '../honest-customer.ts'
import { silentS } from '../protocol.ts'
import { curveOf, mean, spreadText } from '../statistics.ts'
import { GridRunner, type Study } from '../study.ts'
import { COMPARED_POLICIES, policyAdvice } from './policy-advice.ts'
import {
  combined,
  runSplit,
  SPLIT_AT_MS,
  SPLIT_MS,
  type SplitRunOptions,
  type SplitRuns,
  STANDING_MS,
} from './split-run.ts'

/** Demand as a multiple of the limit. It overloads every side alone, so it tests the bounds. */
const OVERLOAD_PER_RATE = 10
/** Few are enough, because the sides and the time of the split are the same in all runs. */
const SEEDS = 3

/** A way to split the cluster. */
interface SplitLayout {
  readonly name: string
  readonly sides: Sides
}

/** A policy in a split with overload on all nodes. */
interface OverloadRun {
  readonly split: SplitLayout
  readonly policy: OnPartition
  /** In tokens. */
  readonly bound: number
  readonly run: SplitRuns
}

/** A policy in splits with a demand equal to the limit, by where the demand is. */
interface AllowedLoadRuns {
  readonly policy: OnPartition
  readonly even: SplitRuns
  readonly onOwnerSide: SplitRuns
  readonly onOtherSide: SplitRuns
  readonly eachAlone: SplitRuns
}

/** Measures the costs of a split: admissions above the limit and refusals below it. */
export const partitionStudy: Study = {
  name: 'partition',
  summary: 'what a network split does to your limit, and which policy to choose',
  nodesMin: 2,
  supportedOptions: ['seeds', 'onPartition'],
  forecast: { splitMs: SPLIT_MS, checksPerRun: checksPerSplit, run: forecastSplit },
  run({ seed, seeds = SEEDS, nodes = 10, onPartition }, progress) {
    const policies = onPartition === undefined ? COMPARED_POLICIES : [onPartition]
    // With two nodes, one is on each side.
    const majority = Math.min(nodes - 1, Math.floor(nodes / 2) + 1)
    const inTwo = splitInTwo(majority)
    const splits: SplitLayout[] = [
      ...(nodes === 2 ? [] : [{ name: `${majority} against ${nodes - majority}`, sides: inTwo }]),
      { name: 'each alone', sides: eachAlone },
    ]
    const grid = new GridRunner(policies.length * (splits.length + 4) * seeds, progress)
    const measure = (name: string, options: Omit<SplitRunOptions, 'seed' | 'nodes'>) =>
      combined(
        grid.measure(
          seedsFrom(seed, seeds),
          (one) => `${name}, seed ${one.seed}`,
          (one) => runSplit({ seed: one.seed, nodes, ...options }),
        ),
      )
    const overloads = splits.flatMap((split) =>
      policies.map((policy): OverloadRun => {
        const load = {
          demand: 'even',
          demandPerRate: OVERLOAD_PER_RATE,
          hasHonestCustomer: true,
        } as const
        const run = measure(nameOf({ split, policy }), {
          onPartition: policy,
          sides: split.sides,
          ...load,
        })
        const bound = boundOfSplit(
          split.sides,
          SPLIT_MS / 1_000,
          silentS(nodes),
        )({ nodes, onPartition: policy })
        return { split, policy, bound, run }
      }),
    )
    const allowedLoads = policies.map((policy): AllowedLoadRuns => {
      const atLimit = (sides: Sides, demand: SplitRunOptions['demand']) =>
        measure(`refusals, ${policy}`, { onPartition: policy, sides, demand, demandPerRate: 1 })
      return {
        policy,
        even: atLimit(inTwo, 'even'),
        onOwnerSide: atLimit(inTwo, 'owner side'),
        onOtherSide: atLimit(inTwo, 'other side'),
        eachAlone: atLimit(eachAlone, 'even'),
      }
    })
    return {
      title: `A split of ${SPLIT_MS / 1_000} s in a cluster of ${nodes}`,
      lead: `One key has a limit of ${R} per second, a burst of ${B}, and ten times as much demand. Another customer uses ${formatPercent(HONEST_SHARE)} of the same limit, and keeps to one node of the side without the owner. No policy may exceed its bound. The cost is wrong refusals: a side without the owner may refuse checks although the limit has room for them.`,
      findings: findingsOf(overloads, allowedLoads),
      facts: factsOf(overloads, allowedLoads),
      figures: [
        boundsFigure(overloads),
        ...splits.map((split) => admittedFigure(split, overloads)),
      ],
      tables: [
        boundsTable(overloads),
        admissionsTable(allowedLoads),
        refusalsTable(allowedLoads),
        standingsTable(overloads),
      ],
      method: [
        `Each example runs with ${formatNumber(seeds)} ${seeds === 1 ? 'seed' : 'seeds'}; --seeds sets the number. The figures are averages, with the range of all runs in brackets. Beside a bound, the overshoot is the highest of all runs. The owner of the key is on the larger side. Overshoot is measured with ten times the limit as demand, and wrong refusals with a demand equal to the limit.`,
        'For your own cluster, add --rules, --split, --for, --latency, --loss, --demand or --log.',
      ],
    }
  },
}

function nameOf({ split, policy }: Pick<OverloadRun, 'split' | 'policy'>): string {
  return `${policy}, ${split.name}`
}

/** The first overloads are those of the split into two sides. The first policy is the default. */
function findingsOf(
  overloads: readonly OverloadRun[],
  allowedLoads: readonly AllowedLoadRuns[],
): Finding[] {
  // Two nodes can admit the same check, so there may be more admissions than checks.
  const refused = ({ each }: SplitRuns) =>
    each.map(({ ideal, admitted }) => Math.max(0, ideal - admitted))
  const [{ policy, even, onOtherSide }] = allowedLoads as readonly [AllowedLoadRuns]
  const runs = overloads[0]?.run.each ?? []
  const above = runs.map(({ overshoot }) => overshoot)
  const lost = runs.map(({ honest }) => honest.refused)
  const text = `${spreadText(above)} requests pass above the limit. The customer within the limit loses ${spreadText(lost)} of ${formatNumber(runs[0]?.honest.requested ?? 0)}. With a demand equal to the limit, ${spreadText(refused(even))} of ${formatNumber(even.requested)} are refused wrongly, or ${spreadText(refused(onOtherSide))} if all arrive at the side without the owner.`
  return [
    { subject: policy, text },
    ...(allowedLoads.length > 1 ? policyAdvice(DEFAULT_ON_PARTITION) : []),
  ]
}

function factsOf(
  overloads: readonly OverloadRun[],
  allowedLoads: readonly AllowedLoadRuns[],
): Fact[] {
  const isShown = ({ policy }: { readonly policy: OnPartition }) =>
    policy === DEFAULT_ON_PARTITION || allowedLoads.length === 1
  return [
    ...overloads.filter(isShown).map(({ split, policy, run, bound }) => ({
      label: `tokens above the limit under ${policy}, ${split.name}; its bound is ${formatNumber(bound)}`,
      value: formatNumber(run.overshoot),
    })),
    ...allowedLoads.filter(isShown).map(({ policy, onOtherSide }) => ({
      label: `wrongly refused under ${policy} if the demand equals the limit and is all on the other side`,
      value: formatPercent(onOtherSide.wrongOnOtherSide),
    })),
    {
      label: 'highest share of a bound that was used',
      value: formatBoundShare(Math.max(...overloads.map(boundShare))),
    },
  ]
}

function boundsFigure(overloads: readonly OverloadRun[]): Figure {
  return {
    id: 'bounds',
    title: 'Overshoot of each policy, and its bound',
    caption:
      'The maximum by which the cluster exceeded the limit at any time, with ten times the limit as demand on all nodes. The mark is the bound. The scale is logarithmic.',
    spec: barChart(
      overloads.map((one) => ({ name: nameOf(one), value: one.run.overshoot, bound: one.bound })),
      { title: 'overshoot, tokens', scale: 'log' },
    ),
  }
}

function admittedFigure(split: SplitLayout, overloads: readonly OverloadRun[]): Figure {
  const runs = overloads.filter((one) => one.split === split)
  const endS = runs[0]?.run.each[0]?.cumulative.at(-1)?.x ?? 0
  const limitPlus = (tokens: number): Point[] => [
    { x: 0, y: B + tokens },
    { x: endS, y: B + tokens + R * endS },
  ]
  return {
    id: `admitted-${split.name.replaceAll(' ', '-')}`,
    title: `Admitted, ${split.name}`,
    caption:
      'All admissions of the cluster. Each line is the average, and its band is the range of all runs. The dashed lines are the limit and the bounds.',
    spec: lineChart({
      x: { title: 'time, s' },
      y: { title: 'admitted so far, tokens' },
      series: [
        ...runs.map(({ policy, run, bound }) => {
          return { name: policy, formula: limitPlus(bound), ...admittedCurve(run) }
        }),
        { name: 'limit', formula: limitPlus(0), colour: COLOURS.ideal },
      ],
      periods: [{ name: 'split', from: SPLIT_AT_MS / 1_000, to: (SPLIT_AT_MS + SPLIT_MS) / 1_000 }],
    }),
  }
}

function admittedCurve({ each }: SplitRuns): ReturnType<typeof curveOf> {
  const samples = each[0]?.cumulative.map(({ x }, bin) => {
    return { x, values: each.map(({ cumulative }) => cumulative[bin]?.y ?? 0) }
  })
  return curveOf(samples ?? [])
}

function boundsTable(overloads: readonly OverloadRun[]): Table {
  const title = 'Bounds and measured overshoot'
  const caption =
    'In tokens. W is the share of the N members on the side of the owner, P the number of sides, t = 2 s until members suspect each other, s = 0.75 s (1.25 s above 8 nodes) until a fallback considers a silent peer gone, and T the duration of the split. The last column counts the refused checks of the customer within the limit.'
  return tableOf({ title, caption }, overloads, {
    split: ({ split }) => split.name,
    policy: ({ policy }) => policy,
    bound: ({ bound }) => roundTo(bound, 1),
    formula: ({ policy }) => SPLIT_FORMULAS[policy],
    overshoot: ({ run }) => roundTo(run.overshoot, 1),
    'of bound': (one) => formatBoundShare(boundShare(one)),
    admitted: ({ run }) => run.admitted,
    ideal: ({ run }) => run.ideal,
    'honest refused': ({ run }) => roundTo(mean(run.each.map(({ honest }) => honest.refused)), 1),
  })
}

function admissionsTable(allowedLoads: readonly AllowedLoadRuns[]): Table {
  const title = 'Admissions with a demand equal to the limit'
  const caption = 'Admitted of requested tokens in the whole run.'
  const text = ({ admitted, requested }: SplitRuns) =>
    `${formatNumber(admitted)} of ${formatNumber(requested)}`
  return tableOf({ title, caption }, allowedLoads, {
    policy: ({ policy }) => policy,
    'even demand': (runs) => text(runs.even),
    "all on the owner's side": (runs) => text(runs.onOwnerSide),
    'all on the other side': (runs) => text(runs.onOtherSide),
    'each alone': (runs) => text(runs.eachAlone),
  })
}

function refusalsTable(allowedLoads: readonly AllowedLoadRuns[]): Table {
  const title = 'Wrong refusals, % of checks'
  const caption =
    'Share of the checks during the split that were refused although the limit had room for them. The demand equals the limit, so an ideal limiter refuses nothing.'
  const percent = (share: number) => roundTo(share * 100, 1)
  return tableOf({ title, caption }, allowedLoads, {
    policy: ({ policy }) => policy,
    "even demand, owner's side": ({ even }) => percent(even.wrongOnOwnerSide),
    'even demand, other side': ({ even }) => percent(even.wrongOnOtherSide),
    "all on the owner's side": ({ onOwnerSide }) => percent(onOwnerSide.wrongOnOwnerSide),
    'all on the other side': ({ onOtherSide }) => percent(onOtherSide.wrongOnOtherSide),
    'each alone, the owner': (runs) => percent(runs.eachAlone.wrongOnOwnerSide),
    'each alone, the others': (runs) => percent(runs.eachAlone.wrongOnOtherSide),
  })
}

function standingsTable(overloads: readonly OverloadRun[]): Table {
  const title = 'What each side may admit'
  const caption = `By the nodes' own view of the split, ${STANDING_MS / 1_000} s after it began.`
  const sides = overloads.flatMap((one) =>
    ["the owner's", 'the other'].map((side) => ({ ...one, side })),
  )
  return tableOf({ title, caption }, sides, {
    split: ({ split }) => split.name,
    policy: ({ policy }) => policy,
    side: ({ side }) => side,
    'may admit': ({ run, side }) => formatStanding(run.standings[side === "the owner's" ? 0 : 1]),
  })
}

function formatStanding(standing: PartitionLimit | undefined): string {
  if (standing?.type === 'closed') return 'nothing'
  if (standing?.type === 'fair')
    return `${standing.share.reached}/${standing.share.members} for keys at the limit`
  if (standing?.type !== 'share') return 'the whole limit'
  return `${standing.share.reached}/${standing.share.members} of the limit`
}

function boundShare({ run, bound }: OverloadRun): number {
  return bound > 0 ? run.overshoot / bound : 0
}
