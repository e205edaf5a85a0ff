import type { ForwardedCheck } from '../../../cluster/message.ts'
import type { Simulation } from '../../../sim/engine/simulation.ts'

/**
 * If a late pod admits a check that a fallback has admitted, too, it gets an undo. Until it executes that,
 * the tokens count twice. They do so for good only if it has ended.
 */
export class OpenUndos {
  readonly #world: Simulation
  /** By sender and id. */
  readonly #undos = new Map<string, ForwardedCheck>()

  constructor(world: Simulation) {
    this.#world = world
    world.addObserver({
      onSend: (from, outbound) => {
        if (outbound.type !== 'send') return
        const { to, message } = outbound
        if (message.type === 'forward') {
          for (const check of message.checks)
            if (check.action === 'undo') this.#undos.set(`${from} ${check.id}`, check)
        } else if (message.type === 'reply') {
          for (const { id } of message.decisions) this.#undos.delete(`${to} ${id}`)
        }
      },
    })
  }

  /** The tokens of a key that count twice. */
  tokensOf(rule: string, key: string): number {
    const { hi, lo } = this.#world.keyHash(rule, key)
    return [...this.#undos.values()]
      .filter((undo) => undo.rule === rule && undo.hashHi === hi && undo.hashLo === lo)
      .reduce((sum, { cost }) => sum + cost, 0)
  }
}
