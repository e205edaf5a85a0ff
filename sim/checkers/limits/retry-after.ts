import { READY_MS } from '../../engine/experiment.ts'
import type { ClientAnswer } from '../../engine/observer.ts'
import { isDivided } from '../../engine/regions.ts'
import { START_MS } from '../../engine/simulation.ts'
import { type RecoveryProbe, recoveryProbeOf } from '../../engine/workload/recovery-probe.ts'
import type { Oracle, OracleContext } from '../oracle.ts'

/** By then all messages of the probe have arrived. */
const SETTLE_MS = 200

/**
 * Invariant 20: `retryAfterMs` is exact. After the load of the recovery probe has ended, the oracle
 * sends checks to the owner until one is refused. It repeats that check 1 ms before the returned
 * time, which must be refused, and at that time, which must be allowed. There is no tolerance,
 * because both times are read from the owner's clock of whole milliseconds. Nothing is tested if
 * clocks differ, the cluster is disturbed, or the percent of the rule changes meanwhile.
 */
export const retryAfter: Oracle = {
  invariant: 20,
  name: 'retryAfter is exact',
  watch(context) {
    const { world, experiment, timeline, model, judges } = context
    const probe = recoveryProbeOf(experiment)
    const handlers = new Map<number, (clientAnswer: ClientAnswer) => void>()
    if (probe !== undefined && !timeline.clocksDiffer && !timeline.rulesDiffer) {
      const atMs = START_MS + READY_MS + probe.flow.untilMs + SETTLE_MS
      world.scheduleAt(atMs, () => {
        // Keys with allotments have their own oracle: see `region-answers.ts`. A rollout may have
        // given the key other limits than those of the probe.
        const { rule, keys } = probe.flow
        const limits = model.findByText(rule, keys.name)?.policies ?? [probe.limit]
        const isWhole = !isDivided(experiment, rule, limits)
        if (judges(isWhole && timeline.isSteady && world.liveNodes.length > 0))
          probeRetryAfter(context, probe, handlers)
      })
    } else judges(false)
    return {
      onAnswer(clientAnswer) {
        const handle = handlers.get(clientAnswer.id)
        handlers.delete(clientAnswer.id)
        handle?.(clientAnswer)
      },
    }
  },
}

/** Takes a third of the burst repeatedly until a check is refused. */
function probeRetryAfter(
  { world, timeline, report }: OracleContext,
  { flow: { rule, keys }, limit }: RecoveryProbe,
  handlers: Map<number, (clientAnswer: ClientAnswer) => void>,
): void {
  const request = { rule, key: keys.name, cost: Math.max(1, Math.floor(limit.burst / 3)) }
  const owner = world.ownerOf(rule, keys.name)
  const startMs = world.nowMs
  const sendAt = (atMs: number, handle: (allowed: boolean, retryAfterMs: number) => void) =>
    world.scheduleAt(atMs, () => {
      // An owner answers its own client inside `sendRequest`, before the request's id is known
      // here.
      const answersBefore = world.answers.length
      const id = world.sendRequest(owner, request)
      const clientAnswer = world.answers[answersBefore]
      const handleAnswer = ({ answer, decider }: ClientAnswer) => {
        if (timeline.percentChangedMs(rule) >= startMs) return
        if (answer.type === 'answer' && decider === owner && answer.decidedBy === 'owner') {
          handle(answer.allowed, answer.retryAfterMs)
        }
      }
      if (clientAnswer !== undefined && clientAnswer.id === id) handleAnswer(clientAnswer)
      else if (id !== undefined) handlers.set(id, handleAnswer)
    })
  let attemptsLeft = 8
  const onAnswer = (allowed: boolean, retryAfterMs: number) => {
    attemptsLeft -= 1
    if (allowed && attemptsLeft > 0) sendAt(world.nowMs, onAnswer)
    if (allowed) return
    const refusedMs = world.nowMs
    sendAt(refusedMs + retryAfterMs - 1, (isAllowedEarly) => {
      if (isAllowedEarly)
        report(`${owner} allowed a check 1 ms before the returned ${retryAfterMs} ms`)
      else
        sendAt(refusedMs + retryAfterMs, (isAllowedOnTime) => {
          if (!isAllowedOnTime)
            report(`${owner} refused a check after the returned ${retryAfterMs} ms`)
        })
    })
  }
  sendAt(world.nowMs, onAnswer)
}
