import { setTimeout as after } from 'node:timers/promises'
import { B, GOSSIP_DELAY_S, R, threeNodes } from '../../../sim/scenarios/scenario.ts'
import {
  boundOfSplit,
  type Sides,
  SPLIT_FORMULAS,
  splitInTwo,
} from '../../../sim/scenarios/splits.ts'
import { nowMs } from '../check-record.ts'
import type { NetworkLinks } from '../network-links.ts'
import { asIn, type Fault, next, type Stage } from './fault.ts'

const SPLIT_MS = 14_000
const CUT_MS = 7_000
const DELAY_MS = 100

/** The network comes apart, or is slow. */
export const CUTS: readonly Fault[] = [
  {
    ...split(splitInTwo(1)),
    name: 'cut-owner',
    story:
      'the owner is cut off from all its peers for 7 s, both ways, by the proxies of its links',
    strike: (stage) => apart(stage, [[stage.owner], stage.successors], CUT_MS),
  },
  {
    ...split(splitInTwo(2)),
    name: 'split-share',
    story: 'the owner and one node against one, for 14 s, under share',
    strike: (stage) => apart(stage, twoToOne(stage), SPLIT_MS),
  },
  {
    ...split(splitInTwo(1)),
    on: 'cables',
    name: 'pull-cable',
    story: "the owner's link is down for 14 s, without an error: a network namespace each",
    async strike({ cluster, owner }) {
      const cables = cluster.environment.cables as NetworkLinks
      const fromMs = nowMs()
      cluster.incidents.begin({ type: 'cut off', name: owner })
      cables.pull(owner)
      await after(SPLIT_MS)
      cables.plug(owner)
      await cluster.heal()
      const lastedMs = nowMs() - fromMs
      await after(1_000)
      return { lastedMs }
    },
  },
  {
    on: 'proxied',
    rule: 'demo',
    ...asIn('one-way-cut', threeNodes),
    name: 'one-way-cut',
    story: 'nothing passes from the owner to its successor for 7 s; the other way is open',
    async strike(stage) {
      const { cluster, owner } = stage
      cluster.proxy.cut(owner, next(stage))
      await after(CUT_MS)
      cluster.proxy.mend()
      await cluster.heal()
      await after(1_000)
    },
  },
  {
    on: 'proxied',
    rule: 'demo',
    name: 'slow-links',
    story: 'everything from and to the owner comes 100 ms later, for 7 s',
    formula: 'B + R·(Δ + 100 ms)',
    bound: () => B + R * (GOSSIP_DELAY_S + DELAY_MS / 1_000),
    async strike({ cluster, owner, successors }) {
      for (const other of successors) {
        cluster.proxy.slow(owner, other, DELAY_MS)
        cluster.proxy.slow(other, owner, DELAY_MS)
      }
      await after(CUT_MS)
      cluster.proxy.mend()
      await after(2_000)
    },
  },
]

/** A split lasts until everybody knows that it is over. */
function split(sides: Sides): Pick<Fault, 'on' | 'rule' | 'formula' | 'bound'> {
  return {
    on: 'proxied',
    rule: 'demo',
    formula: SPLIT_FORMULAS.share,
    bound: (lastedMs) => boundOfSplit(sides, lastedMs / 1_000)(threeNodes),
  }
}

function twoToOne(stage: Stage): readonly (readonly string[])[] {
  return [[stage.owner, next(stage)], stage.successors.slice(1)]
}

/** Nothing passes between the two sides for so long. */
async function apart(stage: Stage, sides: readonly (readonly string[])[], forMs: number) {
  const { cluster } = stage
  const fromMs = nowMs()
  const [here = [], there = []] = sides
  const smaller = here.length < there.length ? here : there
  for (const name of smaller) cluster.incidents.begin({ type: 'cut off', name })
  cluster.proxy.separate(here, there)
  await after(forMs)
  cluster.proxy.mend()
  await cluster.heal()
  const lastedMs = nowMs() - fromMs
  await after(1_000)
  return { lastedMs }
}
