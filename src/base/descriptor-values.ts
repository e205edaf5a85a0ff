/** Text, a number, or an object with a text form, such as an `ObjectId`. It counts as its text. */
export type Id = string | number | bigint | (object & { toString(): string })

/** Rules read a `Date` as a billing day. Clients send it in ISO 8601. */
export type DescriptorValue = Id | Date

export type DescriptorValues = Readonly<Record<string, DescriptorValue>>

/** Undefined if the value is no id. */
export function idText(value: unknown): string | undefined {
  if (typeof value === 'string') return value
  if (typeof value === 'bigint' || Number.isFinite(value)) return `${value}`
  if (typeof value !== 'object' || Array.isArray(value) || ArrayBuffer.isView(value))
    return undefined
  const text: unknown = typeof value?.toString === 'function' && value.toString()
  // Plain objects, promises, dates and whole records describe themselves with spaces.
  return typeof text === 'string' && /^\S+$/.test(text) ? text : undefined
}

/** Values of other types stay as they are, so that the node reports them. */
export function descriptorText(value: DescriptorValue | undefined): string | undefined {
  if (typeof value === 'string') return value
  // The dates of libraries have this method, too. An invalid one returns null.
  const json: unknown = (value as Partial<Date> | undefined)?.toJSON?.()
  if (json === null) return `${value}`
  return typeof json === 'string' ? json : (idText(value) ?? (value as undefined))
}
