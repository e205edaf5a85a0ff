import type { DescribedEvent } from '../../../telemetry/timeline/copied-events.ts'

/** The start of the text of `refused` and `refused_ended`. */
const KEY_OF_RULE = /^key (\S+) of rule (\S+)/

export interface KeySources {
  /** Keys of the rule whose texts the viewer may see. */
  readonly keysOf: (rule: string) => Promise<readonly string[]>
  /** The text with which the limits of such a key are stored. */
  readonly storedKey: (hash: string) => string | undefined
  readonly hashOf: (rule: string, key: string) => string
}

/** The timeline stores refused keys as hashes, like the log. This shows their texts where they are still known. */
export async function withKeyTexts(
  events: readonly DescribedEvent[],
  { keysOf, storedKey, hashOf }: KeySources,
): Promise<readonly DescribedEvent[]> {
  const subjects = events.map(({ type, text }) => {
    return type.startsWith('refused') ? KEY_OF_RULE.exec(text) : null
  })
  const rules = new Set(subjects.flatMap((subject) => subject?.[2] ?? []))
  const texts = new Map<string, string>()
  await Promise.all(
    [...rules].map(async (rule) => {
      for (const key of new Set(await keysOf(rule))) texts.set(hashOf(rule, key), key)
    }),
  )
  return events.map((event, at) => {
    const hash = subjects[at]?.[1]
    const key = hash && (texts.get(hash) ?? storedKey(hash))
    return hash && key ? { ...event, text: event.text.replace(hash, () => key) } : event
  })
}
