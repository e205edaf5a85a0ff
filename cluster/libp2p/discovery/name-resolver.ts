import { lookup, Resolver } from 'node:dns/promises'
import { asError, errorCodeOf } from '../fault.ts'
import { SEED_ADDRESSES_MAX } from '../resource-limits.ts'

export interface IpAddress {
  readonly address: string
  readonly family: number
}

export interface HostAndPort {
  readonly host: string
  readonly port: number
}

export type Family = 4 | 6
export const FAMILIES: readonly Family[] = [4, 6]

/** The result of a look-up. */
export interface Answer<Item> {
  readonly found: readonly Item[]
  /**
   * False if a query has failed, or if there were too many records. A node dials what it has found,
   * but concludes nothing from what such an answer lacks.
   */
  readonly isComplete: boolean
}

/**
 * Resolves names. Every call sends a new query, and rejects if there is no answer. Callers do not
 * stop waiting earlier: the resolver asks the second name server only after some seconds.
 */
export interface NameResolver {
  /** `family`: 0 for both. `expected`: the families that earlier answers had. */
  resolveHost(
    host: string,
    family: Family | 0,
    expected: readonly Family[],
  ): Promise<Answer<IpAddress>>
  /** Hosts and ports of the SRV records of a name. */
  resolveService(name: string): Promise<Answer<HostAndPort>>
}

/** With these errors, a name server says that there are no such records. All others are failures. */
const NO_RECORDS = ['ENODATA', 'ENOTFOUND']

/**
 * Resolves hosts with the system's resolver, which uses `/etc/hosts` and search domains. The
 * system's resolver has no function for services, so these use the configured name servers. With
 * `servers`, given as `ip:port`, both use only these.
 *
 * `stopped` ends the queries to name servers, which would keep a finished process alive. Those of the system's
 * resolver cannot be cancelled.
 */
export function createNameResolver(
  servers: readonly string[] | undefined,
  stopped?: AbortSignal,
): NameResolver {
  const running = new Set<Resolver>()
  stopped?.addEventListener('abort', () => {
    for (const resolver of running) resolver.cancel()
  })
  const ask = async <Result>(query: (resolver: Resolver) => Promise<Result>) => {
    const resolver = new Resolver()
    if (servers !== undefined) resolver.setServers(servers)
    running.add(resolver)
    return query(resolver).finally(() => running.delete(resolver))
  }
  return {
    resolveHost(host, family, expected) {
      if (servers === undefined) return askSystem(host, family, expected)
      const families = family === 0 ? FAMILIES : [family]
      return combine(families.map((each) => ask((resolver) => askServers(resolver, host, each))))
    },
    async resolveService(name) {
      const records = await ask((resolver) => resolver.resolveSrv(name))
      return capped(
        records.map((record) => ({ host: record.name, port: record.port })),
        true,
      )
    },
  }
}

/**
 * If the query for one family fails, the system returns the other family without an error. So an
 * expected family that is missing gets a query of its own, which shows the error. Asking for each
 * family every time would make a name in `/etc/hosts` wait for the name servers.
 */
async function askSystem(
  host: string,
  family: Family | 0,
  expected: readonly Family[],
): Promise<Answer<IpAddress>> {
  const found = await lookup(host, { all: true, family })
  const missing = expected.filter((each) => !found.some((ip) => ip.family === each))
  return combine([found, ...missing.map((each) => lookup(host, { all: true, family: each }))])
}

async function askServers(resolver: Resolver, host: string, family: Family): Promise<IpAddress[]> {
  const found = await (family === 4 ? resolver.resolve4(host) : resolver.resolve6(host))
  return found.map((address) => ({ address, family }))
}

/** Rejects if no query has found an address. */
async function combine(
  queries: readonly (IpAddress[] | Promise<IpAddress[]>)[],
): Promise<Answer<IpAddress>> {
  const results = await Promise.allSettled(queries)
  const found = results.flatMap((result) => (result.status === 'fulfilled' ? result.value : []))
  const errors = results.flatMap((result) =>
    result.status === 'rejected' ? asError(result.reason) : [],
  )
  const failure = errors.find((error) => !NO_RECORDS.includes(errorCodeOf(error)))
  if (found.length === 0 && errors.length > 0) throw failure ?? errors[0]
  return capped(found, failure === undefined)
}

function capped<Item>(found: readonly Item[], isComplete: boolean): Answer<Item> {
  if (found.length <= SEED_ADDRESSES_MAX) return { found, isComplete }
  return { found: found.slice(0, SEED_ADDRESSES_MAX), isComplete: false }
}
