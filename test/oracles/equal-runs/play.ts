import type { Limit } from '../../model/limit.ts'
import type { Result } from '../../model/play.ts'
import { describe } from '../../pairs/ledger/sequence.ts'
import { MemoryCluster } from '../../support/in-process/memory-cluster.ts'
import type { Change, Request, Sequence, Variant } from './sequence.ts'

/** Steps begin at multiples of this time. No cached refusal lasts so long. */
const STEP_MS = 600

/** Plays a sequence with and without its variant, and compares the answers. */
export async function play(sequence: Sequence, seed: number): Promise<Result> {
  const { variant, steps } = sequence
  const plain = await new Run(sequence, undefined).answers(seed)
  const varied = await new Run(sequence, variant).answers(seed)
  const at = plain.findIndex((answer, index) => answer !== varied[index])
  const played = steps.slice(0, at < 0 ? undefined : at + 1)
  const answers = plain.slice(0, played.length).filter((answer) => answer !== undefined)
  return {
    lines: played.map((step, index) => `  ${describe(step)}  ${plain[index] ?? ''}`),
    played: played.length,
    features: answers.map(() => []),
    // Two equal errors say nothing about counts.
    judged: answers.filter((answer) => !answer.startsWith('rejected')).length,
    wrong: at < 0 ? [] : [`with ${variant}: ${varied[at]}`],
    isDegraded: false,
  }
}

class Run {
  readonly #sequence: Sequence
  readonly #variant: Variant | undefined
  #limits: readonly Limit[]
  #override: readonly Limit[] | undefined
  #changes = 0

  constructor(sequence: Sequence, variant: Variant | undefined) {
    this.#sequence = sequence
    this.#variant = variant
    this.#limits = sequence.limits
  }

  /** One for each step. A change has none. */
  async answers(seed: number): Promise<readonly (string | undefined)[]> {
    const cluster = await MemoryCluster.startWithDisks(this.#sequence.nodes, this.#rules(), seed)
    const answers: (string | undefined)[] = []
    try {
      for (const step of this.#sequence.steps) {
        await cluster.pause(STEP_MS - (Date.now() % STEP_MS))
        if (step.action === 'change') await this.#change(cluster, step)
        answers.push(step.action === 'change' ? undefined : await this.#ask(cluster, step))
      }
    } finally {
      cluster.stop()
    }
    return answers
  }

  async #ask(cluster: MemoryCluster, { action, cost, node }: Request): Promise<string> {
    const { key, isTimed, variant } = this.#sequence
    const { checks } = cluster.node(node)
    const check = { rule: 'main', key, cost }
    const input = this.#variant === 'all' ? { all: [check] } : check
    const answer = await cluster.until(
      action === 'check' ? checks.check(input) : checks.adjust(action, check),
    )
    if (answer.type === 'rejected') return `rejected: ${answer.detail}`
    const { allowed, reason, remaining, limit, retryAfterMs } = answer
    // If two limits have equally much left, the answer may name either.
    const named = variant === 'other order' ? '' : ` of ${limit}`
    const wait = isTimed ? `, retry in ${retryAfterMs}` : ''
    return `${allowed ? 'allowed' : 'refused'} (${reason}), ${remaining}${named} left${wait}`
  }

  async #change(cluster: MemoryCluster, { limits, isOverride }: Change): Promise<void> {
    this.#changes += 1
    this.#override = isOverride ? limits : undefined
    if (!isOverride) this.#limits = limits
    if (!this.#variant?.includes('restart')) return cluster.reload(this.#rules())
    await cluster.reload(this.#rules(), [])
    if (this.#variant === 'restart from disk') return cluster.restartAll()
    for (const node of cluster.nodes.keys()) await cluster.roll(node, { keepsDisk: false })
  }

  #rules(): object {
    const isReversed = this.#variant === 'other order' && this.#changes % 2 === 0
    const [limits, override] = [this.#limits, this.#override].map((some) =>
      isReversed ? some?.toReversed() : some,
    )
    const overrides = override ? [{ rule: 'main', key: this.#sequence.key, limits: override }] : []
    if (!this.#variant?.includes('tier'))
      return { version: 1, rules: [{ name: 'main', limits }], overrides }
    const counting = this.#variant !== 'one tier, together' && { tiers_count: 'apart' }
    const rule = { name: 'main', tier: '{descriptor.plan}', tier_default: 'only', ...counting }
    return { version: 1, tiers: { only: { limits } }, rules: [rule], overrides }
  }
}
