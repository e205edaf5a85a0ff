import type { ForwardReason } from '../../core/node/overshoot/forward-reasons.ts'
import type { NodeStatus } from '../../runtime/node-api.ts'
import type { DoctorResult } from '../../runtime/status/doctor-result.ts'
import { describeNoticeable } from '../../runtime/status/noticeable-overshoots.ts'
import type { RuleForwards } from '../../telemetry/metrics/overshoot-metrics.ts'

/** Fewer checks say little about a rule. */
const CHECKS_MIN = 20

interface Explanation {
  readonly cause: string
  readonly remedy: string
}

/** These forwards belong to a healthy cluster with the advised `25%`. */
const INTENDED = ['near_limit', 'no_cap'] as const
type Unintended = Exclude<ForwardReason, (typeof INTENDED)[number]>

const EXPLANATIONS: Readonly<Record<Unintended, Explanation>> = {
  request: {
    cause: 'they ask for usage, reserve tokens, may wait or cost 0',
    remedy:
      'ask for usage only where you show it; most stores and the option "count" of the middleware always ask the owner',
  },
  headers: {
    cause: 'only the owner knows the numbers for their headers',
    remedy: 'add a limit per second or minute with a smaller burst, or set "headers: none"',
  },
  overflow: {
    cause: 'an owner has too many keys near their limits to list them',
    remedy: 'remove overshoot from rules whose keys are usually near their limits',
  },
  change: {
    cause: 'the members or the rules have changed',
    remedy: 'give all nodes the same rules; after a change of the members, wait some seconds',
  },
  cap: {
    cause: 'the overshoot gives this node too few tokens of a key',
    remedy:
      'raise the overshoot if it is below 25%. Otherwise raise the burst, or accept the waits',
  },
  key_limits: {
    cause: 'their keys have individual limits that the owner has to see first',
    remedy: 'use tiers for limits that many keys share',
  },
  partition: {
    cause: 'this side of a split has only a share of the limits',
    remedy: 'fix the network',
  },
}

/** Says which `overshoot` customers can notice, and why rules with one still wait for owners. */
export function checkOvershoot({
  noticeableOvershoots = [],
  overshootForwards = [],
}: NodeStatus): Omit<DoctorResult, 'check'> {
  const findings = [
    ...noticeableOvershoots.map((one) => ({ rule: one.rule, ...describeNoticeable(one) })),
    ...overshootForwards.flatMap(findingsOf),
  ]
  if (findings.length === 0)
    return {
      result: 'pass',
      detail:
        'no overshoot is above a quarter of its burst, or leaves most checks to the owner without need',
    }
  const withRules = (remedy: string) => {
    const rules = findings.filter((one) => one.remedy === remedy).map(({ rule }) => rule)
    return `${rules.length === 1 ? 'rule' : 'rules'} ${rules.join(', ')}: ${remedy}`
  }
  return {
    result: 'warn',
    detail: findings.map(({ text }) => text).join('; '),
    mend: [...new Set(findings.map(({ remedy }) => remedy))].map(withRules).join('; '),
  }
}

function findingsOf({ rule, checks, forwarded }: RuleForwards) {
  const finding = (reason: string, amount: string) => {
    const { cause, remedy } = explain(reason)
    return { rule, text: `rule ${rule} forwards ${amount} because ${cause}`, remedy }
  }
  const { overflow = 0 } = forwarded
  const ofOverflow = overflow > 0 ? [finding('overflow', 'checks')] : []
  const counts = Object.entries(forwarded).filter(
    ([reason]) => !INTENDED.some((one) => one === reason),
  )
  const total = counts.reduce((sum, [, count]) => sum + count, 0)
  if (checks < CHECKS_MIN || total <= checks / 2) return ofOverflow
  const [main] = counts.reduce((a, b) => (b[1] > a[1] ? b : a))
  // A check under several rules can ask an owner twice.
  const percent = Math.min(100, Math.round((100 * total) / checks))
  const ofMain = finding(main, `${percent} % of its checks, mainly`)
  return main === 'overflow' ? [ofMain] : [ofMain, ...ofOverflow]
}

function explain(reason: string): Explanation {
  if (Object.hasOwn(EXPLANATIONS, reason)) return EXPLANATIONS[reason as Unintended]
  return { cause: `of "${reason}"`, remedy: 'run "weir doctor" of the release that the node has' }
}
