import type { TestNode } from '../in-process/test-node.ts'

/**
 * Counts the requests of a node's data server that wait for their turn. Call it before the node
 * listens. Tests poll it to know the order in which their calls have arrived.
 */
export function countHeldRequests(node: Pick<TestNode, 'app'>): () => number {
  let held = 0
  node.app.server.on('request', (request, response) => {
    if (request.headers['weir-wait'] !== 'true') return
    request.once('end', () => {
      held += 1
      response.once('close', () => {
        held -= 1
      })
    })
  })
  return () => held
}
