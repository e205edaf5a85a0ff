import type { Answer, Recollection } from '../../core/limiter/check.ts'
import type { Flow, WithFormerKey } from './backend.ts'
import type { RuleSteps, Step, StepRunner } from './steps.ts'

// The asked node refuses a flood by itself. A check that it knows to be refused takes no tokens, so it
// needs only the waiting times of its steps. For these it repeats what owners have answered within the
// last gossip interval. No check is admitted by such an answer, and no key is blocked or drained.

/** Finds the steps that are known to refuse, before any step takes tokens or asks for its room. */
export function* findKnownRefusals(rules: readonly RuleSteps[], runner: StepRunner): Flow<void> {
  const full: Step[] = []
  for (const rule of rules) {
    // The only step of a check gets a cached refusal when it asks for its tokens.
    if (rules.length === 1 && rule.block === undefined) continue
    for (const step of rule.steps) {
      const known = recallStep(rule, step, step.request, runner)
      if (typeof known === 'object' && !known.allowed) step.result = known
      // A rule in shadow mode must not delay the check by a round trip.
      if (known === 'lacks_room' && rule.isEnforced) full.push(step)
      step.wasRefused = known === 'was_refused'
    }
  }
  if (full.length > 0) yield* runner.findWaitingTimes(full)
}

/** For a step of a refused check: the recent answer that it has room, if there is one. */
export function recallRoom(rule: RuleSteps, step: Step, runner: StepRunner): Answer | undefined {
  const known = recallStep(rule, step, { ...step.request, cost: 0 }, runner)
  const hasRoom = typeof known === 'object' && known.allowed && known.remaining >= step.request.cost
  return hasRoom ? known : undefined
}

/** A rule that may still punish its key needs the owner's answer. */
function recallStep(
  rule: RuleSteps,
  step: Step,
  request: WithFormerKey,
  runner: StepRunner,
): Recollection {
  const mayPunish = rule.consequence !== undefined && rule.block === undefined
  return mayPunish || step.exceedsBurst ? undefined : runner.recall(rule, request)
}
