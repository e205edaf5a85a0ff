import type { NodeOptions } from '../node-options.ts'
import type { WeirNode } from '../weir-node.ts'

// Next.js evaluates a module once for each bundle that imports it, again after each edit, and during the build.

const NODES = Symbol.for('weir.nodesOfNext')
const host = globalThis as { [NODES]?: Map<string, Promise<WeirNode>> }

/** Gives all evaluations of a module the same node, with the rules of the last one. Undefined outside of Next.js. */
export function inNext(
  options: NodeOptions,
  create: (options: NodeOptions) => Promise<WeirNode>,
): Promise<WeirNode> | undefined {
  if (process.env.NEXT_PHASE === 'phase-production-build')
    return create({ rules: options.rules, cluster: false, dataDir: 'none' })
  if (process.env.NEXT_RUNTIME === undefined) return undefined
  host[NODES] ??= new Map()
  const nodes = host[NODES]
  const id = idOf(options)
  const reuse = async (node: WeirNode) => {
    if (node.readiness().state === 'leaving') return create(options)
    await node.reload(options.rules)
    return node
  }
  const former = nodes.get(id)
  const next = former?.then(reuse, () => create(options)) ?? create(options)
  // Invalid rules leave the former node running.
  nodes.set(id, former === undefined ? next : next.catch(() => former))
  nodes.get(id)?.catch(() => undefined)
  return next
}

/** The nodes of an application differ in their rules file, or in the name of their first rule. */
function idOf({ rules }: NodeOptions): string {
  if (typeof rules === 'string') return rules
  const list: unknown = Array.isArray(rules) ? rules : (rules as { rules?: unknown })?.rules
  return Array.isArray(list) ? String(list[0]?.name) : ''
}
