/**
 * How important a request is. An overloaded node rejects requests in this order: first `low`, and
 * `high` only if that does not help.
 */
export const PRIORITIES = ['low', 'normal', 'high'] as const
export type Priority = (typeof PRIORITIES)[number]

/** The header or gRPC metadata with the priority of a request, in lower case. */
export const PRIORITY_HEADER = 'weir-priority'

/**
 * Reads the priority of a request. Case and spaces do not matter. Without a known word it is
 * `normal`: a wrong header must not make a request less or more important than one without it.
 */
export function parsePriority(text: string | undefined): Priority {
  if (text === undefined) return 'normal'
  const word = text.trim().toLowerCase()
  return PRIORITIES.find((priority) => priority === word) ?? 'normal'
}

/** The priority in the header fields of a request. Undefined if they have none. */
export function priorityIn(headers: Readonly<Record<string, unknown>>): Priority | undefined {
  const text = headers[PRIORITY_HEADER]
  return typeof text === 'string' ? parsePriority(text) : undefined
}
