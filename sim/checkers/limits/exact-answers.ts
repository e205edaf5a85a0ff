import type { Oracle } from '../oracle.ts'

/**
 * Invariant 2, checked on single answers: an owner whose answer is `exact` or `bounded` reaches all members and
 * applies the whole limit. Such an answer must not name a partition as the reason of a refusal.
 */
export const exactAnswers: Oracle = {
  invariant: 2,
  name: 'exact answers ignore partitions',
  watch({ judges, report }) {
    return {
      onAnswer({ node, decider, answer, request }) {
        if (answer.type !== 'answer' || decider !== node || answer.decidedBy !== 'owner') return
        const isPartition =
          answer.reason === 'partition_share' || answer.reason === 'partition_closed'
        const isHealthy = answer.consistency === 'exact' || answer.consistency === 'bounded'
        if (!judges(isHealthy) || !isPartition) return
        report(`${node} refused ${request.key} with ${answer.reason} in an exact answer`)
      },
    }
  },
}
