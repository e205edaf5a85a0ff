import type { FastifyRequest } from 'fastify'

/**
 * Evaluates `If-Match` and `If-None-Match` (RFC 9110, 13.1). Returns the status of the answer if the
 * request must not be executed.
 *
 * @param tag The entity tag of what is there, without quotes. Undefined if there is nothing.
 */
export function failedPrecondition(
  { method, headers }: Pick<FastifyRequest, 'method' | 'headers'>,
  tag: string | undefined,
): 304 | 412 | undefined {
  const { 'if-match': match, 'if-none-match': noneMatch } = headers
  if (match !== undefined && !hasTag(match, tag, 'strong')) return 412
  if (noneMatch === undefined || !hasTag(noneMatch, tag, 'weak')) return undefined
  return method === 'GET' || method === 'HEAD' ? 304 : 412
}

/** Whether `*` or a list of tags contains one. The strong comparison ignores weak tags. */
function hasTag(field: string, tag: string | undefined, comparison: 'strong' | 'weak'): boolean {
  if (tag === undefined) return false
  if (field.trim() === '*') return true
  return [...field.matchAll(TAGS)].some(([, weak, quoted, plain]) => {
    return (quoted ?? plain) === tag && (comparison === 'weak' || weak === undefined)
  })
}

/** Quotes can be missing, because some programs send the `version` of limits. */
const TAGS = /(W\/)?(?:"([^"]*)"|([^\s",]+))/g
