import type { RuleAnswer, RuleCheckResult } from '../../../src/rules/evaluation/rule-answer.ts'
import type { Check, NodeAnswer, StepsCheck } from '../../../src/sdk/client/index.ts'
import type { StoreLimiter } from '../../../src/sdk/stores/store-client.ts'
import type { MemoryCluster } from '../../support/in-process/memory-cluster.ts'

/** A client that asks one node of a cluster in virtual time. */
export function virtualClient(cluster: MemoryCluster, index: number): StoreLimiter {
  const checks = () => cluster.node(index).checks
  return {
    check: async (check: Check | StepsCheck) => answerOf(await checks().check(check)),
    refund: async (check: Check) => answerOf(await checks().adjust('refund', check)),
    penalty: async (check: Check) => answerOf(await checks().adjust('penalise', check)),
  }
}

function answerOf(result: RuleCheckResult): NodeAnswer {
  if (result.type === 'rejected') throw new Error(result.detail)
  const answer: RuleAnswer = result
  return { ...answer, headers: {}, ...(answer.each && { steps: answer.each }) }
}
