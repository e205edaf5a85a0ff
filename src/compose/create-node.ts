import type { NodeOptions } from './node-options.ts'
import { startNode } from './start-node.ts'
import { toWeirNode } from './to-weir-node.ts'
import type { WeirNode } from './weir-node.ts'

// Applications compile the types of all that this file exports. So `startNode`, whose types reach
// into the servers and their libraries, has a file of its own.

/**
 * Starts a node in this process.
 *
 * @throws RulesError if the rules are invalid. Error if an option is unknown or missing, or if an
 * address, a key file or an identity cannot be used. Nothing is left running then.
 */
export async function createNode(options: NodeOptions): Promise<WeirNode> {
  let node: WeirNode | undefined
  await startNode(options, (runs) => {
    node = toWeirNode(runs)
    return options.beforeJoin?.(node)
  })
  return node as WeirNode
}
