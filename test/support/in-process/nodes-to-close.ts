import { afterAll, afterEach } from 'vitest'
import { PatientClock } from '../patient-clock.ts'
import { startTestNode, type TestNode, type TestNodeSettings } from './test-node.ts'

interface Closable {
  close(): Promise<void>
}

/**
 * Keeps the nodes that the tests of a file open. They begin to close when their test ends, and the
 * next test does not wait for them: a node with an open server takes a second. All are closed
 * before any `afterAll` that was there first.
 */
export function nodesToClose() {
  const clock = new PatientClock()
  const nodes: Closable[] = []
  const closing: Promise<void>[] = []
  afterEach(() => {
    closing.push(...nodes.splice(0).map((node) => node.close()))
  })
  afterAll(() => Promise.all(closing))
  function push<Node extends Closable>(node: Node): Node {
    nodes.push(node)
    return node
  }
  /** Without another `clock`, all nodes have the same `PatientClock`. */
  async function create(options: TestNodeSettings): Promise<TestNode> {
    return push(await startTestNode({ clock, ...options }))
  }
  return { push, create }
}
