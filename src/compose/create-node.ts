import { describeUnsupportedRuntime } from '../base/runtime.ts'
import { embedNode } from './embedded/embed-node.ts'
import { inNext } from './embedded/next.ts'
import type { NodeOptions } from './node-options.ts'
import type { WeirNode } from './weir-node.ts'

// Applications compile the types of all that this file exports. So `embedNode`, whose types reach
// into the servers and their libraries, has a file of its own.

/**
 * Starts a node in this process. Resolves when it has the counts of the other nodes, or after `startWaitMs`.
 * With a quota, it also waits while running nodes refuse it, so that a deployment cannot lose their counts.
 * Call `close` at shutdown, so that it hands its counts over.
 *
 * @throws RulesError if the rules are invalid. Error if an option is not valid, or if an address, the
 * cluster key or the data directory cannot be used. Nothing is left running then.
 */
export async function createNode<Name extends string = string, Text extends string = never>(
  options: NodeOptions<Name, Text>,
): Promise<WeirNode<Name>> {
  const unsupported = describeUnsupportedRuntime(process.versions)
  if (unsupported !== undefined) throw new Error(`createNode: ${unsupported}`)
  return inNext(options, embedNode) ?? embedNode(options)
}
