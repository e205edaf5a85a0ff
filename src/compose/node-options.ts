import type { Logger } from 'pino'
import type { ClusterSettings } from '../base/options/cluster-settings.ts'
import type { EnvoyOptions } from '../protocols/envoy/config-stream/config-server.ts'
import type { CertificateFiles, TlsListener } from '../protocols/server/auth/certificate.ts'
import type { WholeMode } from '../rules/book/rule-book.ts'
import type { HeaderFamily } from '../rules/definition.ts'
import type { RulesInput } from '../rules/rules-input.ts'
import type { Clock } from '../runtime/timing/clock.ts'
import type { ApplicationRegistry } from '../telemetry/metrics/application-registry.ts'
import type { WeirNode } from './weir-node.ts'

/** How a key is stored or logged. */
export type KeyForm = 'text' | 'hash'

/** A list, or a text with commas between its items, as in a variable. */
type List = readonly string[] | string | undefined

/** How a node finds the other nodes. Addresses are `host:port` or multiaddrs. */
export interface ClusterOptions
  extends Omit<
    ClusterSettings,
    'seeds' | 'secret' | 'secretFile' | 'listen' | 'identityFile' | 'portOffsets' | 'hasSiblings'
  > {
  /**
   * Where to look for other nodes, such as `api-peers:4001`. A name stands for all its addresses. The workers of PM2
   * and `node:cluster` on one machine need no seeds.
   */
  readonly seeds?: List
  /**
   * The cluster key, which is the same on all nodes: a text from `openssl rand -hex 32`, or the content of a secret
   * file. With seeds on other machines, this or `secretFile` is required.
   */
  readonly secret?: string | undefined
  /** A file with the cluster key. The node reads it again when it changes. */
  readonly secretFile?: string | undefined
  /**
   * Where to accept other nodes. `:4001` means all interfaces. Default: the port of the seeds, on all interfaces
   * if one is on another machine, and otherwise on loopback.
   */
  readonly listen?: List
}

export interface NodeOptions<Name extends string = string, Text extends string = string>
  extends EnvoyOptions {
  /** Shown in answers and logs. Default: the name of the host. */
  readonly name?: string
  /** With `rlsConfig`, the list may be empty. */
  readonly rules: RulesInput<Name, Text>
  /** The time source. Default: the system's time, which never goes backwards here. */
  readonly clock?: Clock
  /** Table rows per rule. Default 1,000,000. Memory is used only as keys arrive. */
  readonly keysMax?: number
  /** Default `draft-11`. */
  readonly headers?: HeaderFamily
  /** Overrides the mode of all rules. Default: each rule has its own. */
  readonly mode?: WholeMode
  /** Addresses and networks of proxies between the client and the proxy that asks. Default: loopback. */
  readonly trustedProxies?: readonly string[]
  /**
   * The header in which proxies give the client's address, such as `CF-Connecting-IP`.
   * Default: `X-Forwarded-For`, or `Forwarded` if that is missing.
   */
  readonly clientAddressHeader?: string
  /**
   * A template such as `{header.x-tenant}`, which gives the tenant of each HTTP request, call of
   * Envoy and Redis command. An overloaded node first rejects tenants that use more than their
   * share of its time. Default: tenants are not distinguished.
   */
  readonly tenantKey?: string
  /**
   * The folder that keeps quotas, limits that were set at run time and the node's identity while all nodes are
   * stopped. With `none`, they live in the memory of the nodes. Default: `none`, but in production, rules with a
   * quota require this option.
   */
  readonly dataDir?: 'none' | (string & {}) | undefined
  /** The maximum size of the history of usage in `dataDir`, in MB. Default 16. */
  readonly usageMb?: number
  /** How long `createNode` waits for a node that is not ready, in milliseconds. Default 30000. */
  readonly startWaitMs?: number | 'none'
  /** How long `close` reports that the node is not ready before it leaves, in milliseconds. Default 0. */
  readonly drainMs?: number
  /** The answer to a check that the node cannot decide, such as one of an unknown rule. Default `closed`. */
  readonly onFailure?: 'open' | 'closed'
  /** How long a check may wait for other nodes, 1 to 60,000 milliseconds. Default 500. */
  readonly deadlineMs?: number
  /** The address for the live page, health, metrics and commands, such as `127.0.0.1:9090`. Default: none. */
  readonly admin?: string | undefined
  /** Addresses for the checks of other programs: `host:port` or `unix:/path`. Default: none. */
  readonly listen?: List
  /** The address for Envoy's rate limit protocol. Default: none. */
  readonly rls?: string | undefined
  /** The address for `/json` of envoyproxy/ratelimit, probes and metrics. Default: none. */
  readonly rlsHttp?: string | undefined
  /** An address that has only metrics and probes. Default: none. */
  readonly rlsMetrics?: string | undefined
  /** The address for Redis clients. Default: none. */
  readonly redis?: string | undefined
  /**
   * Whether the limits of single keys are stored and sent to other nodes with the `text` of the key,
   * or only with its `hash`, which needs a cluster key. Default `text`.
   */
  readonly limitKeys?: KeyForm
  /** Whether the log names refused keys by their `hash` or their `text`. Default `hash`. */
  readonly logKeys?: KeyForm
  /** File with the tokens for the admin listener. Without it, it listens only on this machine. */
  readonly adminTokenFile?: string
  /**
   * File with the tokens for all listeners for checks. Without it or client certificates, they listen
   * only on this machine.
   */
  readonly dataTokenFile?: string
  /** Whether other machines may use the listeners for checks without credentials. Default: false. */
  readonly openAccess?: boolean
  /**
   * The rule that counts the keys of Redis clients. It needs `limits_from_request: true`. Default: the
   * only rule that has it.
   */
  readonly redisRule?: string
  /** File with the tokens for Redis clients. Default: `dataTokenFile`. */
  readonly redisTokenFile?: string
  /** PEM files of a certificate and its key. With them, TCP listeners use TLS. */
  readonly tls?: CertificateFiles
  /** The listeners that use TLS. Default: all. */
  readonly tlsListeners?: readonly TlsListener[]
  /**
   * True if other workers of `node:cluster` use the same data listeners. Then only the admin
   * listener has metrics, and the process that starts the workers removes stale Unix sockets.
   * Default: true in a worker that has such a listener in its options.
   */
  readonly sharesDoors?: boolean
  /** A logger with the methods of pino, such as that of Fastify. Default: lines of JSON on standard error. */
  readonly log?: Pick<Logger, 'debug' | 'info' | 'warn' | 'error'> | undefined
  /** The lowest level that is logged, unless `log` has its own. Default `warn`. */
  readonly logLevel?: 'trace' | 'debug' | 'info' | 'warn' | 'error' | 'fatal' | 'silent'
  /** A registry of prom-client, which then also has the metrics of the node. Default: none. */
  readonly registry?: ApplicationRegistry | undefined
  /** For the metric: the number of lines that could not be written to the log. Default: 0. */
  readonly lostLogLines?: () => number
  /**
   * Whether the node sends traces to a collector, which the `OTEL_*` variables of the process
   * describe. Default: false.
   */
  readonly tracing?: boolean
  /**
   * Called with the new node before it looks for other nodes, for example to open its listeners. If it
   * throws, no other node notices, and `createNode` rejects.
   */
  readonly beforeJoin?: (node: WeirNode) => void | Promise<void>
  /**
   * `false`: the node counts alone, so each process admits the full limit. Absent: only the workers of PM2 or
   * `node:cluster` on this machine share their limits, with a warning in production.
   */
  readonly cluster?: ClusterOptions | false | undefined
}
