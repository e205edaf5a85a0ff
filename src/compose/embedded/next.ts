import { isDeepStrictEqual } from 'node:util'
import { isText } from '../../rules/loading/load.ts'
import { addToRegistry } from '../../telemetry/metrics/add-to-registry.ts'
import type { ApplicationRegistry } from '../../telemetry/metrics/application-registry.ts'
import type { NodeOptions } from '../node-options.ts'
import type { NodeRuns } from '../node-runs.ts'
import type { WeirNode } from '../weir-node.ts'

// Next.js evaluates a module once for each bundle that imports it, again after each edit, and in processes that
// only inspect it. Each bundle has its own copy of Weir and of prom-client.

type Create = (options: NodeOptions, onRuns?: (runs: NodeRuns) => void) => Promise<WeirNode>

const NODES = Symbol.for('weir.nodesOfNext')
/** Next.js replaces `NEXT_RUNTIME` only in what it bundles, and its standalone server does not set it. */
const SERVER = Symbol.for('@next/router-server-methods')

const NEEDS_RESTART =
  'createNode: the running node takes only new rules: restart "next dev" to change its other options'

/** Gives all evaluations of a call the same node. Undefined outside of Next.js. */
export function inNext(options: NodeOptions, create: Create): Promise<WeirNode> | undefined {
  // The workers of `next build`, and those that look for static paths in `next dev`, answer no request.
  if (process.env.IS_NEXT_WORKER === 'true')
    return create({ rules: options?.rules, cluster: false, dataDir: 'none', logLevel: 'error' })
  if (process.env.NEXT_RUNTIME === undefined && !(SERVER in globalThis)) return undefined
  const host = globalThis as { [NODES]?: SharedNodes }
  host[NODES] ??= new SharedNodes()
  return host[NODES].get(options ?? {}, create)
}

interface SharedNode {
  options: NodeOptions
  readonly node: WeirNode
  readonly registries: Registries
}

/** The open nodes of a process. */
class SharedNodes {
  readonly #open = new Set<SharedNode>()
  /** One call follows the other, so it finds the node of the former one, or its ports free. */
  #last: Promise<unknown> = Promise.resolve()

  get(options: NodeOptions, create: Create): Promise<WeirNode> {
    const node = this.#last.then(async () => {
      const shared = (await this.#continue(options)) ?? (await this.#create(options, create))
      shared.registries.add(options.registry)
      return shared.node
    })
    this.#last = node.catch(() => undefined)
    return node
  }

  /** An edit never replaces a node, because Next.js may keep bundles that have the former one. */
  async #continue(options: NodeOptions): Promise<SharedNode | undefined> {
    const open = [...this.#open]
    const same = open.find((one) => isDeepStrictEqual(valuesOf(one.options), valuesOf(options)))
    if (same !== undefined || process.env.NODE_ENV !== 'development') return same
    const edited = open.find((one) => isEditOf(one.options, options))
    if (edited === undefined) return undefined
    await edited.node.reload(options.rules)
    edited.options = { ...edited.options, rules: options.rules }
    if (!isDeepStrictEqual(valuesOf(edited.options), valuesOf(options)))
      process.emitWarning(NEEDS_RESTART, 'WeirWarning')
    return edited
  }

  async #create(options: NodeOptions, create: Create): Promise<SharedNode> {
    const registries = new Registries()
    const { registry, ...others } = options
    const node = await create(others, (runs) => {
      registries.runs = runs
      registries.add(registry)
    }).catch((error) => {
      registries.close()
      throw error
    })
    const shared = { options, node, registries }
    const close = node.close.bind(node)
    node.close = () => {
      this.#open.delete(shared)
      const closed = close().finally(() => registries.close())
      this.#last = Promise.allSettled([this.#last, closed])
      return closed
    }
    this.#open.add(shared)
    return shared
  }
}

/** The registries that show a node. They are held weakly, because each may keep a bundle of a former edit. */
class Registries {
  runs: NodeRuns | undefined
  readonly #added = new WeakMap<ApplicationRegistry, { close(): void }>()
  #all: WeakRef<ApplicationRegistry>[] = []

  /** Also one that was added before: the application may have cleared it. */
  add(registry: ApplicationRegistry | undefined): void {
    if (registry === undefined) return
    this.#added.get(registry)?.close()
    this.#added.set(
      registry,
      addToRegistry(registry, () => (this.runs as NodeRuns).current.metrics),
    )
    const others = this.#all.filter((one) => ![undefined, registry].includes(one.deref()))
    this.#all = [...others, new WeakRef(registry)]
  }

  close(): void {
    for (const registry of this.#all.flatMap((one) => one.deref() ?? []))
      this.#added.get(registry)?.close()
  }
}

/** Leaves out the objects and functions, which each evaluation creates again. */
function valuesOf({ log, lostLogLines, clock, registry, beforeJoin, ...values }: NodeOptions) {
  return values
}

/** An edit keeps a rule, or something that only one node of an application has. */
function isEditOf(former: NodeOptions, options: NodeOptions): boolean {
  const keeps = (option: 'name' | 'admin' | 'listen' | 'dataDir' | 'cluster') =>
    Boolean(options[option]) &&
    options[option] !== 'none' &&
    isDeepStrictEqual(former[option], options[option])
  return (
    !ruleNames(former).isDisjointFrom(ruleNames(options)) ||
    (['name', 'admin', 'listen', 'dataDir', 'cluster'] as const).some(keeps) ||
    (options.registry !== undefined && options.registry === former.registry)
  )
}

/** A file stands for its rules, and all texts for the same ones. The rules may be invalid. */
function ruleNames({ rules }: NodeOptions): Set<unknown> {
  if (typeof rules === 'string') return new Set([isText(rules) ? '' : rules])
  const list: unknown = Array.isArray(rules) ? rules : (rules as { rules?: unknown })?.rules
  return new Set(Array.isArray(list) ? list.map((rule) => rule?.name) : [])
}
