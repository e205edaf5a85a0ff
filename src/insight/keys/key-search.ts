import { type ClusterQueries, defineQuery } from '../../runtime/cluster/cluster-queries.ts'
import { isText, listOf, withFields } from '../../runtime/cluster/node-reports.ts'
import type { RefusalHistory } from './refusals/refusal-history.ts'
import type { TopKeys } from './top/top-keys.ts'

const FOUND_MAX = 10

export interface KeySearchDependencies {
  readonly topKeys: Pick<TopKeys, 'keysOf'>
  readonly history: Pick<RefusalHistory, 'keysOf'>
  readonly queries: Pick<ClusterQueries, 'ask' | 'answer'>
  /** Whether other nodes and operators may see the texts of keys. */
  readonly showsKeys: boolean
}

interface Question {
  readonly rule: string
  readonly text: string
}

const KEYS = defineQuery({
  subject: 'keys',
  isQuestion: withFields<Question>({ rule: isText, text: isText }),
  isReport: listOf(isText),
})

/** Finds keys by a part of their text, among those that were refused or used lately. */
export class KeySearch {
  readonly #queries: Pick<ClusterQueries, 'ask'>

  constructor({ topKeys, history, queries, showsKeys }: KeySearchDependencies) {
    this.#queries = queries
    queries.answer(KEYS, ({ rule, text }) => {
      if (!showsKeys) return []
      return matching([...history.keysOf(rule), ...topKeys.keysOf(rule)], text)
    })
  }

  /** Returns other keys of the rule that contain the text, ignoring upper and lower case. */
  async find(rule: string, text: string): Promise<readonly string[]> {
    const { reports } = await this.#queries.ask(KEYS, { rule, text })
    const keys = reports.flatMap(({ value }) => value)
    return matching(keys, text)
  }
}

function matching(keys: readonly string[], text: string): string[] {
  const wanted = text.toLowerCase()
  const found = keys.filter((key) => key !== text && key.toLowerCase().includes(wanted))
  return [...new Set(found)].slice(0, FOUND_MAX)
}
