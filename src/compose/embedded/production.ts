import type { Logger } from 'pino'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import { hasQuota } from '../../runtime/cluster/start-guard.ts'
import type { NodeOptions } from '../node-options.ts'
import { peerListenForSeeds } from '../options/node-configuration.ts'
import type { EmbeddedConfiguration } from './read-options.ts'

// What suits a laptop, and loses counts or multiplies limits in production.

const isProduction = () => process.env.NODE_ENV === 'production'

/** @throws Error if quotas would end with the nodes, although the user has not chosen that */
export function assertDataDirChosen(
  { options, isGiven }: EmbeddedConfiguration,
  book: RuleBook,
): void {
  if (isGiven('dataDir') || !hasQuota(book)) return
  if (!isProduction() && peerListenForSeeds(options.seeds) === undefined) return
  throw new Error(
    `createNode: dataDir: is not set, and the rules have a limit of a day or longer, whose counts end when all nodes stop at once. Set dataDir to a folder that outlasts the process, or to "none" if a node always runs, as in a rolling deployment`,
  )
}

/** Warns about a node that no other server can find: it works, but three servers admit three times the limit. */
export function warnIfAlone(
  { cluster }: NodeOptions,
  { options, isGiven }: EmbeddedConfiguration,
  isWorker: boolean,
  log: Logger,
): void {
  if (!isProduction() || cluster === false || options.mode === 'off') return
  const isOneMachine = isWorker && cluster && !('seeds' in cluster)
  if (isOneMachine || options.seeds.length > 0 || isGiven('peerListen')) return
  const [who, choice] = isWorker
    ? ['only the workers of this machine count together', 'cluster: {}']
    : ['this node counts alone', 'cluster: false']
  log.warn(
    { event: 'lone_node' },
    `${who}, so each server admits the full limit: set cluster.seeds to share limits between servers, or ${choice} if this is intended`,
  )
}
