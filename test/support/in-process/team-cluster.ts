import { factsFromDescriptors } from '../../../src/rules/matching/request-facts.ts'
import { MemoryCluster } from './memory-cluster.ts'

interface Step {
  readonly rule: string
  readonly key: string
  readonly cost: number
}

/** The ways in which one request gets several rules. */
export const FORMS = ['all', 'matched rules', 'descriptors'] as const
type Form = (typeof FORMS)[number]

/** Three nodes with the rules `team` and `user`. Each argument has the properties of its rule. */
export async function startTeamCluster(team: object, user: object) {
  const rules = Object.entries({ team, user }).map(([name, properties]) => {
    const match = { descriptor: { [name]: '*' } }
    return { name, match, key: `{descriptor.${name}}`, ...properties }
  })
  const cluster = await MemoryCluster.start(3, rules)
  let keys = 0
  return {
    cluster,
    /** A step with a new key, which the node with the index `owner` owns. */
    stepOf(rule: 'team' | 'user', owner: number, cost = 1): Step {
      return { rule, key: cluster.keyOf(rule, owner, `key${keys++}`), cost }
    },
    async isAllowed(form: Form, all: readonly Step[], entry: number): Promise<boolean> {
      const { checks } = cluster.node(entry)
      const facts = factsFromDescriptors((name) => all.find(({ rule }) => rule === name)?.key)
      const call = {
        undoesAll: (refused: readonly boolean[]) => refused.includes(true),
        isShadow: false,
      }
      if (form === 'descriptors') {
        const verdict = await checks.envoyCalls.check(
          all.map((check) => ({ check })),
          call,
        )
        return verdict?.isUndone === false
      }
      const result = await checks.check(form === 'all' ? { all } : { facts, cost: all[0]?.cost })
      if (result.type === 'rejected') throw new Error(result.detail)
      return result.allowed
    },
    async remainingOf(step: Step): Promise<number> {
      return (await cluster.check({ ...step, cost: 0 })).remaining
    },
  }
}
