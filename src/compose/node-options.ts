import type { Logger } from 'pino'
import {
  assertCopies,
  assertIgnoredEvidence,
  assertNameAndKeysMax,
  assertPlaceAndCapacity,
  KEYS_MAX,
} from '../base/options/assert-node-options.ts'
import { assertOptions, type OptionSpec } from '../base/options/assert-options.ts'
import { CLUSTER_OPTIONS, type ClusterOptions } from '../base/options/cluster-options.ts'
import type { RulesSource } from '../control/reload/rules-reloader.ts'
import type { EnvoyOptions } from '../protocols/envoy/config-stream/config-server.ts'
import type { CertificateFiles, TlsListener } from '../protocols/server/auth/certificate.ts'
import { parseTenantKey } from '../protocols/server/overload/tenant-key.ts'
import type { WholeMode } from '../rules/book/rule-book.ts'
import type { HeaderFamily } from '../rules/definition.ts'
import type { Clock } from '../runtime/timing/clock.ts'
import type { WeirNode } from './weir-node.ts'

/** How a key is stored or logged. */
export const KEY_FORMS = ['text', 'hash'] as const
export type KeyForm = (typeof KEY_FORMS)[number]

export interface NodeOptions extends EnvoyOptions {
  /** Shown in answers and logs. Default `weir`. */
  readonly name?: string
  /** With `rlsConfig`, the list may be empty. */
  readonly rules: RulesSource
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
   * File that keeps the usage of slow limits when all nodes restart. Its folder must exist. Each
   * node needs its own file. Default: no file, usage is kept only in memory.
   */
  readonly snapshotFile?: string
  /**
   * File that keeps the limits that were set at run time. Its folder must exist. Each node needs its
   * own file. Default: no file, a restarted node gets them from the other nodes.
   */
  readonly limitsFile?: string
  /**
   * File that keeps what has happened in the cluster, for `weir events`. Its folder must exist. Each node
   * needs its own file. Default: no file, it is kept only in memory.
   */
  readonly timelineFile?: string
  /**
   * Folder for what keys have used in the last 30 days, for `weir usage`. Each node needs its own. Default:
   * none, and it is not stored.
   */
  readonly usageFolder?: string
  /** The maximum size of this folder in MB. Default 16. */
  readonly usageMb?: number
  /**
   * Whether the limits of single keys are stored and sent to other nodes with the `text` of the key,
   * or only with its `hash`, which needs `cluster.secretFile`. Default `text`.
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
   * Default: false.
   */
  readonly sharesDoors?: boolean
  /** Default: silent. */
  readonly log?: Logger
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
   * `false`: the node counts alone, so each server admits the full limit. Absent: the same, with a
   * warning in production.
   */
  readonly cluster?: ClusterOptions | false
}

export const NODE_OPTIONS: OptionSpec<NodeOptions> = {
  name: undefined,
  rules: 'set it to the path of a rules file, or to a list of rules',
  rlsConfig: undefined,
  rlsConfigCa: undefined,
  rlsConfigCert: undefined,
  rlsConfigKey: undefined,
  rlsConfigServerName: undefined,
  rlsConfigNodeId: undefined,
  rlsSettings: undefined,
  clock: undefined,
  keysMax: undefined,
  headers: undefined,
  mode: undefined,
  trustedProxies: undefined,
  clientAddressHeader: undefined,
  tenantKey: undefined,
  snapshotFile: undefined,
  limitsFile: undefined,
  timelineFile: undefined,
  usageFolder: undefined,
  usageMb: undefined,
  limitKeys: undefined,
  logKeys: undefined,
  adminTokenFile: undefined,
  dataTokenFile: undefined,
  openAccess: undefined,
  redisRule: undefined,
  redisTokenFile: undefined,
  tls: undefined,
  tlsListeners: undefined,
  sharesDoors: undefined,
  log: undefined,
  lostLogLines: undefined,
  tracing: undefined,
  beforeJoin: undefined,
  cluster: undefined,
}

/** @throws Error if an option is unknown or missing, or has a value that cannot be used */
export function assertNodeOptions(options: NodeOptions): void {
  assertOptions('createNode', options, NODE_OPTIONS)
  const { name = 'weir', keysMax = KEYS_MAX, cluster = false, tenantKey } = options
  if (tenantKey !== undefined) assertTenantKey(tenantKey)
  assertNameAndKeysMax(name, keysMax)
  assertOpenAccess(options)
  if (cluster !== false) {
    assertOptions('cluster', cluster, CLUSTER_OPTIONS)
    assertIgnoredEvidence(cluster)
    assertCopies(cluster.copies)
    assertPlaceAndCapacity(cluster)
  }
  assertLimitKeys(options.limitKeys, cluster !== false && cluster.secretFile !== undefined)
}

function assertOpenAccess({ openAccess = false, dataTokenFile }: NodeOptions): void {
  // The text "false" of a variable must not open the node.
  if (typeof openAccess !== 'boolean')
    throw new Error('createNode: openAccess must be true or false')
  if (openAccess && dataTokenFile !== undefined) {
    throw new Error(
      'createNode: openAccess admits every caller, and dataTokenFile only those with a token: remove one of the two',
    )
  }
}

function assertTenantKey(template: string): void {
  try {
    parseTenantKey(template)
  } catch (cause) {
    throw new Error(`createNode: tenantKey: ${(cause as Error).message}`, { cause })
  }
}

/**
 * Hashes of keys need a secret. Without one, a short key could be found by hashing candidates.
 *
 * @throws Error if hashes are wanted and there is no secret, or the word is unknown
 */
function assertLimitKeys(limitKeys: KeyForm | undefined, hasSecret: boolean): void {
  if (limitKeys === undefined || limitKeys === 'text') return
  const known = KEY_FORMS.join(' or ')
  if (limitKeys !== 'hash') throw new Error(`limitKeys ${JSON.stringify(limitKeys)}: use ${known}`)
  if (hasSecret) return
  throw new Error(
    'limitKeys "hash" needs cluster.secretFile: without a secret, everybody can find short keys by trying',
  )
}
