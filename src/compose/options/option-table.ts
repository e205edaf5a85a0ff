import { hostname } from 'node:os'
import { ENTRIES_WAIT_MS } from '../../../cluster/entries/resource-limits.ts'
import {
  normalizePeerAddress,
  parsePeerId,
  parsePeerListenAddress,
} from '../../../cluster/libp2p/discovery/peer-address.ts'
import { parseSeedAddress } from '../../../cluster/libp2p/discovery/seed-address.ts'
import {
  REPLICATION_FACTOR_MAX,
  REPLICATION_FACTOR_MIN,
} from '../../../cluster/membership/cluster-mode.ts'
import { EVIDENCE_KINDS } from '../../../cluster/membership/evidence/evidence.ts'
import {
  FORWARD_TIMEOUT_MS_MAX,
  FORWARD_TIMEOUT_MS_MIN,
} from '../../../cluster/routing/resource-limits.ts'
import {
  FANOUT,
  FORGET_AFTER_MS,
  GOSSIP_INTERVAL_MS,
  GOSSIP_INTERVAL_MS_MAX,
} from '../../../cluster/timing.ts'
import {
  CAPACITY_MAX,
  NODE_NAME_BYTES_MAX,
  REGION_BYTES_MAX,
  RULE_NAME_BYTES_MAX,
  ZONE_BYTES_MAX,
} from '../../../cluster/wire/resource-limits.ts'
import { KEYS_MAX, KEYS_MAX_MAX, USAGE_MB } from '../../base/options/node-sizes.ts'
import { NONE } from '../../base/options/option-text.ts'
import {
  isConfigServerUrl,
  NODE_ID,
  parseConfigServerUrl,
} from '../../protocols/envoy/config-stream/config-server.ts'
import { type CertificateFiles, TLS_LISTENERS } from '../../protocols/server/auth/certificate.ts'
import { LOOPBACK_NETWORKS, readNetwork } from '../../protocols/server/auth/trusted-proxies.ts'
import { parseListenAddress } from '../../protocols/server/listen-address.ts'
import { HEADER_FAMILIES } from '../../rules/definition.ts'
import type { KeyForm } from '../node-options.ts'
import {
  identifier,
  listOf,
  literalOr,
  nonEmptyListOf,
  nonEmptyPath,
  noneOr,
  type OptionParser,
  oneOf,
  parseBoolean,
  parseWholeNumber,
  tenantTemplate,
  validatedBy,
} from './option-parsers.ts'

/**
 * An option of a node. For `weir serve`, it is a flag, a `WEIR_*` variable and a property of the `--config` file. For
 * `createNode`, it is a property of its argument.
 */
interface ServerOption<Value> {
  readonly parse: OptionParser<Value>
  /** The value in the usage text, as in `--drain-ms <ms>`. */
  readonly placeholder: string
  readonly summary: string
  /** In the form of a flag. Without it: `none`. */
  readonly defaultText?: string
  /** Describes the default if its text is not clear enough. */
  readonly defaultDescription?: string
  /** What the flag means without a value. Absent: it needs one. */
  readonly preset?: string
  /** It is no flag, which all users of the machine could read, and no property of a file. */
  readonly isSecret?: boolean
}

export const PEER_PORT = 4_001
/** How a key is stored or logged. */
const KEY_FORMS: readonly KeyForm[] = ['text', 'hash']
const SERVER_URL = validatedBy(parseConfigServerUrl)
const pathOrServer = (text: string) => {
  return isConfigServerUrl(text) ? SERVER_URL(text) : nonEmptyPath(text)
}
const LISTEN_ADDRESS = validatedBy(parseListenAddress)
const FILE = { placeholder: 'file', parse: noneOr(nonEmptyPath) }
const LOG_LEVELS = ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'] as const
/**
 * Workers stop one after the other, in a little more than a second each, and process supervisors
 * wait only so long for all of them.
 */
export const WORKERS_MAX = 16

/**
 * All options of a node. Everything else is a constant beside the code that it tunes. The usage text, the
 * type of the options and the table in `docs/reference/options.md` follow from this. That page also
 * explains the effects of each value.
 */
export const OPTIONS = defineOptions({
  name: {
    parse: identifier(NODE_NAME_BYTES_MAX),
    placeholder: 'name',
    summary: 'name of the node in answers and logs',
    defaultText: hostname().slice(0, NODE_NAME_BYTES_MAX),
    defaultDescription: 'the host name',
  },
  listen: {
    parse: nonEmptyListOf(LISTEN_ADDRESS),
    placeholder: 'addresses',
    summary: 'addresses for checks: host:port or unix:/path, comma separated',
    defaultText: '127.0.0.1:8080',
  },
  dataTokenFile: {
    ...FILE,
    summary: 'file with the access tokens for checks in all protocols, one per line',
  },
  openAccess: {
    parse: parseBoolean,
    placeholder: 'true|false',
    summary: 'whether other machines may check, refund and read keys without credentials',
    defaultText: 'false',
    preset: 'true',
  },
  rls: {
    parse: noneOr(LISTEN_ADDRESS),
    placeholder: 'address',
    summary: "address for gateways that use Envoy's rate limit protocol (gRPC)",
  },
  rlsHttp: {
    parse: noneOr(LISTEN_ADDRESS),
    placeholder: 'address',
    summary: 'address for /json of envoyproxy/ratelimit, probes and metrics',
  },
  rlsMetrics: {
    parse: noneOr(LISTEN_ADDRESS),
    placeholder: 'address',
    summary: 'address that has only metrics and probes',
  },
  redis: {
    parse: noneOr(LISTEN_ADDRESS),
    placeholder: 'address',
    summary: 'address for Redis clients, which check keys with CL.THROTTLE',
  },
  redisRule: {
    parse: noneOr(identifier(RULE_NAME_BYTES_MAX)),
    placeholder: 'rule',
    summary: 'the rule for keys of Redis clients; it needs limits_from_request: true',
    defaultDescription: 'the only rule that accepts limits',
  },
  redisTokenFile: {
    ...FILE,
    summary: 'file with the access tokens for Redis clients, one per line',
    defaultDescription: 'those for checks',
  },
  admin: {
    parse: LISTEN_ADDRESS,
    placeholder: 'address',
    summary: 'address for health, metrics and administration',
    defaultText: '127.0.0.1:9090',
  },
  adminTokenFile: {
    ...FILE,
    summary: 'file with the access tokens for the admin server, one per line',
  },
  tlsCert: { ...FILE, summary: 'TLS certificate of all TCP servers, in PEM' },
  tlsKey: { ...FILE, summary: 'private key of the TLS certificate, in PEM' },
  tlsClientCa: {
    ...FILE,
    summary: 'certificate authority of clients, in PEM; clients then need a certificate',
  },
  tlsListeners: {
    parse: nonEmptyListOf(oneOf(TLS_LISTENERS)),
    placeholder: 'listeners',
    summary: 'the listeners that use the TLS certificate, comma separated',
    defaultText: TLS_LISTENERS.join(','),
  },
  drainMs: {
    // Process supervisors do not wait longer than ten minutes.
    parse: parseWholeNumber(0, 600_000),
    placeholder: 'ms',
    summary: 'how long a stopping node still answers, so that load balancers notice',
    defaultText: '0',
  },
  peerListen: {
    parse: noneOr(validatedBy(parsePeerListenAddress)),
    placeholder: 'address',
    summary: 'address for other nodes; "none" runs a single node without a cluster',
    defaultText: `127.0.0.1:${PEER_PORT}`,
    defaultDescription: `127.0.0.1:${PEER_PORT}, or with a remote seed its port on all interfaces`,
  },
  advertise: {
    // With a wrong address, peers cannot connect, and the node has only the links that it opens.
    parse: listOf(validatedBy(normalizePeerAddress)),
    placeholder: 'addresses',
    summary: 'addresses that other nodes connect to: host:port or multiaddrs, comma separated',
    defaultDescription: 'the listen addresses',
  },
  clusterName: {
    parse: identifier(64),
    placeholder: 'name',
    summary: 'nodes with the same cluster name form a cluster',
    defaultText: 'weir',
  },
  secretFile: {
    ...FILE,
    summary: 'file with the cluster key, from weir keygen or weir keyring',
  },
  secret: {
    parse: noneOr(String),
    placeholder: 'key',
    summary: 'the cluster key itself, in place of a file',
    isSecret: true,
  },
  allowPeers: {
    parse: listOf(validatedBy(parsePeerId)),
    placeholder: 'ids',
    summary: 'ids of the nodes that may be peers, comma separated',
    defaultDescription: 'all nodes with the key',
  },
  seeds: {
    parse: listOf(validatedBy(parseSeedAddress)),
    placeholder: 'addresses',
    summary: 'addresses of other nodes: host:port, multiaddr, srv:name or mdns, comma separated',
  },
  waitForSeeds: {
    parse: parseBoolean,
    placeholder: 'true|false',
    summary: 'whether a node whose seeds lead to others is ready only after it has found one',
    defaultText: 'true',
  },
  startWaitMs: {
    // Process supervisors do not wait longer than ten minutes.
    parse: noneOr(parseWholeNumber(0, 600_000)),
    placeholder: 'ms',
    summary:
      'how long applications wait for a node that is not ready; if set, a node with invalid files keeps trying',
    defaultText: '30000',
  },
  seedsListAllNodes: {
    parse: parseBoolean,
    placeholder: 'true|false',
    summary:
      'whether the DNS names of the seeds list every node, also an unhealthy or unreachable one',
    defaultText: 'false',
  },
  ignoreEvidence: {
    parse: listOf(oneOf(EVIDENCE_KINDS)),
    placeholder: 'kinds',
    summary: `signs of a member's death that the node does not use, comma separated: ${EVIDENCE_KINDS.join(', ')}`,
  },
  rules: { ...FILE, summary: 'the rules file (required without --rls-config)' },
  rlsConfig: {
    parse: noneOr(pathOrServer),
    placeholder: 'path',
    summary:
      'file or folder with limits for Envoy, in the format of envoyproxy/ratelimit, or their server: xds://host:port, xdss:// with TLS',
  },
  rlsConfigCa: { ...FILE, summary: "authority of that server's certificate, in PEM" },
  rlsConfigCert: { ...FILE, summary: 'certificate that the server asks for, in PEM' },
  rlsConfigKey: { ...FILE, summary: 'private key of this certificate, in PEM' },
  rlsConfigServerName: {
    parse: noneOr(identifier(253)),
    placeholder: 'name',
    summary: "name in the server's certificate",
    defaultDescription: 'its host',
  },
  rlsConfigNodeId: {
    parse: String,
    placeholder: 'id',
    summary: 'id by which the server selects the limits',
    defaultText: NODE_ID,
  },
  dataDir: {
    ...FILE,
    placeholder: 'folder',
    summary: 'folder for the identity of the node and the counts of slow limits',
    defaultDescription: "one for each node, in the user's folder for state",
  },
  gossipIntervalMs: {
    parse: parseWholeNumber(50, GOSSIP_INTERVAL_MS_MAX),
    placeholder: 'ms',
    summary: 'time between two gossip frames; lower: a crash loses less, but more traffic',
    defaultText: `${GOSSIP_INTERVAL_MS}`,
  },
  fanout: {
    // Sending to more peers costs more than it gains, in clusters of any size.
    parse: parseWholeNumber(1, 12),
    placeholder: 'peers',
    summary:
      'number of peers to which a gossip frame is sent; higher: more reliable, but more traffic',
    defaultText: `${FANOUT}`,
  },
  copies: {
    parse: literalOr(
      'auto',
      literalOr('all', parseWholeNumber(REPLICATION_FACTOR_MIN, REPLICATION_FACTOR_MAX)),
    ),
    placeholder: 'copies',
    summary:
      'number of nodes that hold each key: auto (all in a small cluster, otherwise 3), all, or a number',
    defaultText: 'auto',
  },
  region: {
    parse: noneOr(identifier(REGION_BYTES_MAX)),
    placeholder: 'name',
    summary: 'where the node is, such as eu; for rules with regions: lease or per: region',
  },
  zone: {
    parse: noneOr(identifier(ZONE_BYTES_MAX)),
    placeholder: 'name',
    summary: 'the zone or machine of the node; each key gets a copy in another one',
  },
  capacity: {
    parse: parseWholeNumber(1, CAPACITY_MAX),
    placeholder: 'times',
    summary: 'how many times the usual number of keys the node owns',
    defaultText: '1',
  },
  forwardTimeoutMs: {
    // A check waits at most about three times as long. The maximum is enough for links around the
    // world. A check that waits longer is better decided by the first node.
    parse: parseWholeNumber(FORWARD_TIMEOUT_MS_MIN, 2_000),
    placeholder: 'ms',
    summary: 'maximum wait for the owner of a key, before another node decides',
    defaultText: `${FORWARD_TIMEOUT_MS_MAX}`,
  },
  forgetAfterMs: {
    // With a lower value, a short network failure would give both sides the full limits. A member
    // that is away for more than seven days is not on the other side of a network split.
    parse: parseWholeNumber(60_000, 604_800_000),
    placeholder: 'ms',
    summary: 'how long a failed member is remembered',
    defaultText: `${FORGET_AFTER_MS}`,
  },
  limitsWaitMs: {
    // A node that is not ready after ten minutes is restarted by its supervisor.
    parse: parseWholeNumber(0, 600_000),
    placeholder: 'ms',
    summary: 'how long a starting node waits for limits that were set at run time',
    defaultText: `${ENTRIES_WAIT_MS}`,
  },
  limitKeys: {
    parse: oneOf(KEY_FORMS),
    placeholder: 'form',
    summary: 'how keys with limits set at run time are stored: text, or hash (needs --secret-file)',
    defaultText: 'text',
  },
  keysMax: {
    // A rule takes up to keysMax · (40 + limits · (20 + 4 · slices)) bytes, with 18 or more slices.
    // Keys with limits of their own take up to 64 further tables, one for each period, and more if
    // they change their limits. There, each limit needs 20 bytes more, and a table with some
    // thousand keys has an index of 8 to 16 · keysMax bytes.
    parse: parseWholeNumber(1_000, KEYS_MAX_MAX),
    placeholder: 'keys',
    summary: 'maximum number of keys per rule; further keys evict the least used ones',
    defaultText: `${KEYS_MAX}`,
  },
  usageMb: {
    parse: parseWholeNumber(1, 100_000),
    placeholder: 'MB',
    summary: 'maximum size of the usage that --data-dir keeps for 30 days',
    defaultText: `${USAGE_MB}`,
  },
  headers: {
    parse: oneOf(HEADER_FAMILIES),
    placeholder: 'family',
    summary: 'header fields that describe limits: draft-11, draft-12, legacy, both or none',
    defaultText: 'draft-11',
  },
  mode: {
    parse: noneOr(oneOf(['shadow', 'off'])),
    placeholder: 'mode',
    summary: 'mode for all rules: shadow (counts, never denies) or off (does not count)',
    defaultDescription: 'the mode of each rule',
  },
  trustedProxies: {
    parse: listOf(validatedBy(readNetwork)),
    placeholder: 'networks',
    summary: 'networks of proxies between clients and the proxy that asks, comma separated',
    defaultText: LOOPBACK_NETWORKS.join(','),
  },
  clientAddressHeader: {
    parse: noneOr(identifier(128)),
    placeholder: 'name',
    summary: "header in which proxies give the client's address, such as CF-Connecting-IP",
    defaultDescription: 'X-Forwarded-For or Forwarded',
  },
  tenantKey: {
    parse: noneOr(tenantTemplate),
    placeholder: 'template',
    summary: 'who shares the time of an overloaded node equally, such as {header.x-tenant}',
  },
  workers: {
    parse: parseWholeNumber(1, WORKERS_MAX),
    placeholder: 'processes',
    summary: 'number of processes that share the addresses for checks; each is a node',
    defaultText: '1',
  },
  logLevel: {
    // `debug` logs every ring change and connection attempt: use it on one node, for a short time.
    parse: oneOf(LOG_LEVELS),
    placeholder: 'level',
    summary: `lowest level that is logged: ${LOG_LEVELS.join(', ')}`,
    defaultText: 'info',
  },
  logKeys: {
    parse: oneOf(KEY_FORMS),
    placeholder: 'form',
    summary: 'how the log names keys that are refused: hash or text',
    defaultText: 'hash',
  },
})

export type OptionName = keyof typeof OPTIONS
/** The values of all options. Unset ones are null, or an empty list. */
export type ServerOptions = {
  readonly [Name in OptionName]: ReturnType<(typeof OPTIONS)[Name]['parse']>
}

export const OPTION_NAMES = Object.keys(OPTIONS) as OptionName[]

/** The options about other nodes. `createNode` has them in its option `cluster`. */
export const CLUSTER_OPTION_NAMES = [
  'clusterName',
  'peerListen',
  'advertise',
  'secret',
  'secretFile',
  'allowPeers',
  'seeds',
  'waitForSeeds',
  'seedsListAllNodes',
  'ignoreEvidence',
  'gossipIntervalMs',
  'fanout',
  'copies',
  'region',
  'zone',
  'capacity',
  'forwardTimeoutMs',
  'forgetAfterMs',
  'limitsWaitMs',
] as const satisfies readonly OptionName[]

export function describeDefault(name: OptionName): string {
  const { defaultText = NONE, defaultDescription } = OPTIONS[name]
  return defaultDescription ?? defaultText
}

export function tlsFilesOf(
  options: Partial<Pick<ServerOptions, 'tlsCert' | 'tlsKey' | 'tlsClientCa'>>,
): CertificateFiles | undefined {
  const { tlsCert: cert, tlsKey: key, tlsClientCa } = options
  return cert && key ? { cert, key, clientCa: tlsClientCa ?? undefined } : undefined
}

/** Gives each option the type that its parser returns. */
function defineOptions<Values>(
  options: {
    readonly [Name in keyof Values]: ServerOption<Values[Name]>
  },
) {
  return options
}
