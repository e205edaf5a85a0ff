import type { Oracle } from '../oracle.ts'

/**
 * Invariant 25: a late reply changes nothing. A client gets exactly one answer to each check that
 * it sent, however many replies arrive at its node.
 */
export const singleAnswer: Oracle = {
  invariant: 25,
  name: 'answered once',
  watch({ judges, report }) {
    const waiting = new Set<number>()
    return {
      onRequest: ({ id }) => waiting.add(id),
      onAnswer({ id, node, request }) {
        judges(true)
        if (!waiting.delete(id))
          report(`${node} sent an unexpected answer to check ${id} of ${request.key}`)
      },
    }
  },
}
