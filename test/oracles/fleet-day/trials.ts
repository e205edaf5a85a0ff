import type { NodeId } from '../../../crdt/node-id.ts'
import type { Fleet } from '../../../sim/studies/fleet/fleet.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'

const QUOTA = 10
export const TRIAL: Rule = {
  name: 'trial',
  limits: [{ rate: { count: QUOTA, periodMs: 30 * 86_400_000 }, burst: QUOTA }],
  onPartition: 'share',
}
/** A new key begins after so many times the span of one key's checks. */
const SPANS = 4

/** New keys that ask all pods for much more than their quota. None may exceed it by more than the bound. */
export class Trials {
  /** Each side of a split has the whole `overshoot`. */
  sides = 1
  /** The first key that has got too much. */
  excess: string | undefined
  readonly #tokensLeft = new Map<string, number>()

  constructor({ world, ready }: Fleet, overshoot: number, spanMs: number, isPaused: () => boolean) {
    world.addObserver({
      onAnswer: ({ request: { rule, key }, answer }) => {
        if (rule !== TRIAL.name || answer.type !== 'answer' || !answer.allowed) return
        const left = this.#tokensLeft.get(key) as number
        if (left === 0) this.excess ??= `${key} gets more than its quota and the bound`
        this.#tokensLeft.set(key, left - 1)
      },
    })
    const checks = 2 * (QUOTA + overshoot)
    const useNewKey = () => {
      world.scheduleAt(world.nowMs + SPANS * spanMs, useNewKey)
      if (isPaused()) return
      const key = `trial ${this.#tokensLeft.size}`
      this.#tokensLeft.set(key, QUOTA + this.sides * overshoot)
      for (let turn = 0; turn < checks; turn++) {
        world.scheduleAt(world.nowMs + (turn * spanMs) / checks, () => {
          const pod = ready[turn % ready.length] as NodeId
          world.sendRequest(pod, { rule: TRIAL.name, key, cost: 1 })
        })
      }
    }
    useNewKey()
  }
}
