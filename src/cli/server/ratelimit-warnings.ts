import type { PrintableError } from '../../base/documents/diagnostic.ts'
import { plainValue } from '../../base/options/option-text.ts'
import type { EnvironmentVariables } from '../child-node.ts'

const ON = /^(?:1|t|true)$/i
const OFF = /^(?:0|f|false)$/i

interface IgnoredVariables {
  readonly names: RegExp
  /** What Weir does instead. */
  readonly reason: string
  /** The values that ask for what Weir does anyway. */
  readonly agrees?: RegExp
  /** Without their effect, a protection would be off or a limit wrong. */
  readonly stopsStart?: true
}

/** All variables of envoyproxy/ratelimit that Weir does not obey. */
const IGNORED: readonly IgnoredVariables[] = [
  {
    // Kubernetes sets the excepted names for a Service `redis`.
    names:
      /^(?:REDIS_(?!SERVICE_|PORT).*|MEMCACHE_.*|BACKEND_TYPE|CACHE_KEY_PREFIX|LOCAL_CACHE_SIZE_IN_BYTES|EXPIRATION_JITTER_MAX_SECONDS)$/,
    reason: 'nodes with WEIR_SEEDS share the limits without Redis',
  },
  {
    names:
      /^(?:USE_STATSD|USE_DOG_STATSD.*|DOG_STATSD_.*|STATSD_HOST|STATSD_PORT|STATS_FLUSH_INTERVAL)$/,
    reason: 'Weir sends nothing to statsd: set USE_STATSD=false and USE_PROMETHEUS=true',
    agrees: OFF,
  },
  {
    names:
      /^(?:PROMETHEUS_MAPPER_YAML|PROMETHEUS_RESPONSE_TIME_AS_MILLISECONDS|SANITIZE_DESCRIPTOR_METRIC_DOTS|EXTRA_TAGS|DISABLE_STATS)$/,
    reason: 'the metrics always have the default names, labels and units',
    agrees: OFF,
  },
  {
    names: /^TRACING_ENABLED$/,
    reason: 'Weir sends traces if OTEL_EXPORTER_OTLP_ENDPOINT is set',
    agrees: OFF,
  },
  {
    names: /^TRACING_(?:SERVICE_(?:NAME|NAMESPACE|INSTANCE_ID)|EXPORTER_PROTOCOL|SAMPLING_RATE)$/,
    reason: 'the OTEL_* variables describe the traces',
  },
  { names: /^LOG_FORMAT$/, reason: 'the log is always JSON', agrees: /^json$/i },
  {
    names: /^DEBUG_HOST$/,
    reason:
      'the debug port can change limits, so it is on 127.0.0.1: for others, set WEIR_ADMIN and WEIR_ADMIN_TOKEN_FILE',
    agrees: /^(?:127\.0\.0\.1|localhost)$/,
  },
  {
    names: /^GRPC_MAX_CONCURRENT_STREAMS$/,
    reason: 'the limit of calls on one connection is fixed',
    agrees: OFF,
  },
  {
    names: /^RUNTIME_IGNOREDOTFILES$/,
    reason: 'names that begin with a dot are always skipped',
    agrees: ON,
  },
  {
    names: /^FORCE_START_WITHOUT_INITIAL_CONFIG$/,
    reason:
      'a node also starts if the server sends no limits: set HEALTHY_WITH_AT_LEAST_ONE_CONFIG_LOADED=true',
    agrees: ON,
  },
  {
    names: /^(?:XDS_CLIENT_BACKOFF_.*|CONFIG_GRPC_XDS_SERVER_CONNECT_RETRY_INTERVAL)$/,
    reason: 'a node tries to connect to the server of limits each second',
  },
  {
    names:
      /^(?:USE_CALENDAR_(?:MONTH|YEAR)_RATE_LIMIT|WEEK_RATE_LIMIT_RESET_DAY|YEAR_RATE_LIMIT_START_MONTH)$/,
    reason:
      'weeks, months and years have 7, 30 and 365 days, counted from 1970: for the calendar, use calendar-window in a rules file, and unset the variable',
    stopsStart: true,
    agrees: /^(?:0|f|false|thursday)$/i,
  },
  {
    names: /^LIMIT_(?:PER_UNIT_HEADERS_ENABLED|REQUEST_\w+)$/,
    reason: 'Weir has only the headers of LIMIT_RESPONSE_HEADERS_ENABLED',
    agrees: OFF,
  },
]

/** Returns one warning or error for each group of ignored variables, with all their names. */
export function findWithoutEffect(variables: EnvironmentVariables): PrintableError[] {
  const values = new Map(
    Object.entries(variables).map(([name, value = '']) => [name, plainValue(value)]),
  )
  // Without another choice, envoyproxy/ratelimit uses statsd.
  const isChosen = ['USE_PROMETHEUS', 'USE_DOG_STATSD', 'DISABLE_STATS'].some((name) =>
    ON.test(values.get(name) ?? ''),
  )
  if (!isChosen && !values.get('USE_STATSD')) values.set('USE_STATSD', 'true')
  return IGNORED.flatMap(({ names, reason, agrees, stopsStart }): PrintableError[] => {
    const ignored = [...values].filter(
      ([name, value]) => names.test(name) && value !== '' && !agrees?.test(value),
    )
    const place = `${ignored.map(([name]) => name).join(', ')}:`
    const message = `${ignored.length === 1 ? 'has' : 'have'} no effect: ${reason}`
    const code = stopsStart ? 'variable_unknown' : 'variable_ignored'
    return ignored.length === 0 ? [] : [{ place, code, message }]
  })
}
