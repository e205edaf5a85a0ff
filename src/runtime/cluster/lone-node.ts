import type { Logger } from 'pino'
import type { ClusterOptions } from '../../base/options/cluster-options.ts'
import type { WholeMode } from '../../rules/book/rule-book.ts'

export interface LoneNodeOptions {
  readonly cluster?: ClusterOptions | false
  readonly mode?: WholeMode
  readonly log?: Logger
}

const TEXT =
  'this node counts alone, so each server admits the full limit: set "cluster" to share limits between servers, or cluster: false if this is intended'

/**
 * Warns once in production about a node without a cluster: it works, but three servers admit three
 * times the limit. Without a log, the warning is one of the process.
 */
export class LoneNodeWarning {
  #isGiven = false

  examine({ cluster, mode, log }: LoneNodeOptions): void {
    if (this.#isGiven || cluster !== undefined || mode === 'off') return
    if (process.env.NODE_ENV !== 'production') return
    this.#isGiven = true
    if (log === undefined) process.emitWarning(`createNode: ${TEXT}`, 'WeirWarning')
    else log.warn({ event: 'lone_node' }, TEXT)
  }
}
