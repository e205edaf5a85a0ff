/** Rules read a number as its digits, and a `Date` as a billing day. Clients send it in ISO 8601. */
export type DescriptorValue = string | number | bigint | Date

/**
 * Programs write any `DescriptorValue`, but wrappers pass descriptors on to types that have only text.
 * In the two types below, the part with `Unchecked` allows that, and the other part checks what is written.
 */
// biome-ignore lint/suspicious/noExplicitAny: No other type takes a date and also passes as text.
type Unchecked = any
export type DescriptorValues = Readonly<Record<string, Unchecked>> &
  Readonly<Record<string, DescriptorValue>>
type DescriptorReader = ((name: string) => Unchecked) &
  ((name: string) => DescriptorValue | undefined)

/**
 * A request, or a list of them, whose descriptors can be numbers and dates. The types of the requests
 * themselves have only text, because wrappers and test doubles read them.
 */
export type WithValues<Request> = Request extends readonly (infer Item)[]
  ? readonly WithValues<Item>[]
  : {
      [Name in keyof Request]: Name extends 'descriptors'
        ? DescriptorValues | undefined
        : Name extends 'descriptor'
          ? DescriptorReader | Extract<Request[Name], undefined>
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
