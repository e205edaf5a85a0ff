/** Rules read a number as its digits, and a `Date` as a billing day. Clients send it in ISO 8601. */
export type DescriptorValue = string | number | bigint | Date

export type DescriptorValues = Readonly<Record<string, DescriptorValue>>

/** A request to a node, or a list of them, whose `descriptor` can also return numbers and dates. */
export type WithValues<Request> = Request extends readonly (infer Item)[]
  ? readonly WithValues<Item>[]
  : {
      [Name in keyof Request]: Name extends 'descriptor'
        ? ((name: string) => DescriptorValue | undefined) | Extract<Request[Name], undefined>
        : Name extends 'all' | 'keys'
          ? WithValues<Request[Name]>
          : Request[Name]
    }

/** Values of other types stay as they are, so that the node reports them. */
export function descriptorText(value: DescriptorValue | undefined): string | undefined {
  if (typeof value === 'string') return value
  if (typeof value === 'number' || typeof value === 'bigint') return `${value}`
  // The dates of libraries have this method, too. An invalid one returns null.
  const json: unknown = value?.toJSON?.()
  if (json === null) return `${value}`
  return typeof json === 'string' ? json : (value as undefined)
}

type Texts = Readonly<Record<string, string>> | undefined

/** Returns the same object if it has only text. */
export function descriptorTexts(values: DescriptorValues | undefined): Texts {
  let texts: Record<string, unknown> | undefined
  for (const name in values) {
    const text = descriptorText(values[name])
    if (text === values[name]) continue
    texts ??= { ...values }
    texts[name] = text
  }
  return (texts ?? values) as Texts
}
