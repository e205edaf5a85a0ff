import { countText } from '../../base/terminal/count-text.ts'
import type { PeakList } from '../../insight/keys/usage/cluster-peaks.ts'
import type { KeyPeak } from '../../insight/keys/usage/key-peaks.ts'
import type { AdminCommandOptions } from '../node-client.ts'
import { readAdmin } from '../node-requests.ts'
import { type Advice, type Goal, peakCount, withCount } from './suggested-limit.ts'

const ESTIMATE =
  'This is an estimate: nodes store only the sums of the top keys in each minute. Bursts, the change of a period and other limits can refuse more keys: --log replays each request'

const MINUTE_MS = 60_000
const RECENT_MINUTES = 6 * 60

/** Suggests limits by the usage that the nodes have stored. `missing`: the nodes that have none. */
export async function adviceFromNodes(
  options: AdminCommandOptions & Goal & { readonly since: string },
): Promise<Advice & Pick<PeakList, 'missing'>> {
  const { rule, per, since } = options
  const list = await readAdmin<PeakList>(
    options,
    '/api/v1/usage/peaks',
    { rule, per, since },
    'peaks',
  )
  const { targets, storedSince, missing } = list
  const suggestions = targets.map((use) => {
    const count = peakCount(use, options)
    const refused = use.peaks.filter(({ most }) => most > count).length
    return { use, count, refused, ...withCount(use.limits, count, per) }
  })
  const notes = [
    ...(suggestions.length > 0 ? [ESTIMATE] : []),
    ...warnAboutRecentPeaks(
      targets.flatMap(({ peaks }) => peaks),
      Date.now(),
    ),
    ...(storedSince === undefined
      ? []
      : [`minutes are stored since ${storedSince}: --per hour reads earlier use`]),
  ]
  return { suggestions, notes, missing }
}

/** Nodes that have just started, or a new rule, have only the usage of a short time. */
export function warnAboutRecentPeaks(peaks: readonly KeyPeak[], nowMs: number): string[] {
  const firstMs = peaks.reduce((first, { startMs }) => Math.min(first, startMs), nowMs)
  const minutes = Math.ceil((nowMs - firstMs) / MINUTE_MS)
  if (peaks.length === 0 || minutes > RECENT_MINUTES) return []
  return [
    `All peaks are from the last ${countText(minutes, 'minute')}. If the nodes have not stored a busy day yet, this limit is too low`,
  ]
}
