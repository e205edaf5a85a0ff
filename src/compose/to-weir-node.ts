import type { RuleBook } from '../rules/book/rule-book.ts'
import { InProcessClient, type InProcessOptions } from './in-process-client.ts'
import type { NodeRuns } from './node-runs.ts'
import type { WeirNode } from './weir-node.ts'

/** The middleware also uses these. They are no part of the public type of a node. */
type NodeWithBook = WeirNode & { readonly book: RuleBook; noteUntrustedProxy(): void }

/** The library: what a program sees of the components of its node. */
export function toWeirNode(runs: NodeRuns, options?: InProcessOptions): NodeWithBook {
  const { protocols } = runs.current
  const { status, listeners, dependencies, headers } = protocols
  const client = new InProcessClient({ ...dependencies, headers, runs }, options)
  return {
    get name() {
      return status.name
    },
    get book() {
      return client.book
    },
    get app() {
      return listeners.app
    },
    get admin() {
      return listeners.admin
    },
    get peerAddresses() {
      return runs.current.peerAddresses
    },
    get failureCount() {
      return client.failureCount
    },
    check: client.check.bind(client),
    slot: (check, options) => client.slot(check, options),
    checkAll: (checks, options) => client.checkAll(checks, options),
    checkKeys: (check, options) => client.checkKeys(check, options),
    checkRequest: (request, options) => client.checkRequest(request, options),
    reserve: (check, options) => client.reserve(check, options),
    settle: (settlement, options) => client.settle(settlement, options),
    usage: (question, options) => client.usage(question, options),
    refund: (check, options) => client.refund(check, options),
    penalty: (check, options) => client.penalty(check, options),
    reset: (check, options) => client.reset(check, options),
    report: (report, options) => client.report(report, options),
    inspect: (rule, key, descriptors) => client.inspect(rule, key, descriptors),
    noteUntrustedProxy: () => client.noteUntrustedProxy(),
    reload: (rules) => runs.afterRestart(({ control }) => control.reloader.reload(rules)),
    readiness: () => status.readiness(),
    cluster: () => status.cluster(),
    status: () => status.node(),
    forget: (member) => runs.current.runtime.clusterAdmin.forget(member),
    join: (address) => runs.current.runtime.clusterAdmin.join(address),
    listen: (address) => runs.listen('listen', address),
    listenAdmin: (address) => runs.listen('listenAdmin', address),
    listenRls: (address) => runs.listen('listenEnvoy', address),
    listenRedis: (address) => runs.listen('listenRedis', address),
    renewCredentials: () => runs.afterRestart((run) => run.renewCredentials()),
    drain: () => runs.drain(),
    close: () => runs.close(),
    [Symbol.asyncDispose]() {
      return this.close()
    },
  }
}
