import { clientAddress } from './client-address.ts'
import { parseLogTime } from './log-time.ts'
import { knownHeaders, type LoggedRequest, parseStatus, requestLine } from './logged-request.ts'

/**
 * Names in the logs of servers, proxies, clouds and log collectors, without punctuation:
 * `request.remote_ip` is `requestremoteip` and `remoteip`. The first name that the line has counts.
 */
const NAMES = {
  time: words(`starttime startutc startlocal startedat ts timeiso8601 timelocal msec
    edgestarttimestamp reqtimesec requesttime proxytimestamp timestamp time timemicros datetime
    timegenerated date`),
  client: words(`clientip clienthost remoteip remoteaddr remoteaddress clientaddr cip
    downstreamremoteaddress downstreamdirectremoteaddress sourceip clientaddress cliip remotehost
    client ip`),
  forwarded: words('xforwardedfor httpxforwardedfor requestxforwardedfor xforwardfor fwd'),
  method: words('requestmethod method clientrequestmethod httpmethod csmethod reqmethod verb'),
  target: words(`requesturi xenvoyoriginpath xenvoyoriginalpath requestpath urloriginal
    clientrequesturi requesturl csuristem csuri reqpath resourcepath uri url path resource request`),
  /** The query, if the target does not have it. */
  query: words('requestquery csuriquery querystring querystr args urlquery'),
  host: words(`xhostheader originalhost headershost requestheadershost authority proxyhost requesthost
    httphost clientrequesthost reqhost cshost host urldomain domainname vhost`),
  status: words(`downstreamstatus edgeresponsestatus httpresponsestatuscode responsestatus
    responsestatuscode resstatuscode responsecode responsecodesent httpstatus httpstatuscode scstatus
    statuscode status response`),
  /** The complete first line of the request. */
  line: words('request requestline routekey'),
  /** A line in another format, as a container runtime or a log collector stores it. */
  inner: words('log message msg textpayload line body logmessage logentry raw rawdata'),
}

/** Objects that describe the response, other servers or the machine. Their names must be complete. */
export const OTHER_OWNER =
  /^(?:res|resp.*|log|host|agent|service|upstream.*|backend|origin|route|tries|latencies|kubernetes)$/

/** Fields that contain a header: `http_x_api_key`, `request_X-Api-Key`, `x_forwarded_for`. */
const HEADER_FIELD = /^(?:http_|request_(?=[A-Z]))(.+)$|^(x[-_].+|referer)$/
/** A header in the W3C format: `cs(User-Agent)` */
const W3C_HEADER = /^cs\((.+)\)$/
const USER_AGENT = /(?:^ua|useragent(?:original)?)$/
const HEADERS_OBJECT = /^(?:request)?headers?$/
const REQUEST_LINE = /^([a-z][a-z-]*) (\S+)/i
/** Log consoles have names such as `TimeGenerated [UTC]`. */
const TIME_COLUMN = /^[^\d{}=]*(?:time|date)[^\d{}=]*$/i
const CLOCK = /^\d\d:\d\d:\d\d/

type LineParser = (line: string) => LoggedRequest | undefined

/** The named values of a line, from which the request is read. */
export class NamedValues {
  readonly #values = new Map<string, string | number>()
  readonly #headers: Record<string, string> = {}

  /** Whether values with these names are enough for a request. */
  static canDescribeRequest(names: readonly string[]): boolean {
    const values = new NamedValues()
    for (const name of names) values.add(name, '')
    const has = (kind: keyof typeof NAMES) => values.#text(kind) !== undefined
    const hasRequest = has('line') || (has('method') && has('target'))
    const hasTime = has('time') || names.some((name) => TIME_COLUMN.test(name))
    return hasTime && (hasRequest || has('inner'))
  }

  /** `owner`: the name of the object that has the value, without punctuation. */
  add(name: string, value: string | number, owner = ''): void {
    const dot = name.lastIndexOf('.')
    const prefix = owner + plainName(name.slice(0, Math.max(0, dot)))
    const plain = plainName(name.slice(dot + 1))
    const isOther = OTHER_OWNER.test(prefix)
    for (const key of isOther ? [prefix + plain] : [prefix + plain, plain]) {
      if (!this.#values.has(key)) this.#values.set(key, value)
    }
    if (isOther) return
    const [, w3cHeader] = W3C_HEADER.exec(name) ?? []
    const [, prefixed, own] = HEADER_FIELD.exec(name) ?? []
    const field = HEADERS_OBJECT.test(prefix) ? name : (w3cHeader ?? prefixed ?? own)
    const header = USER_AGENT.test(prefix + plain) ? 'user-agent' : field
    if (header === undefined) return
    const text = w3cHeader === undefined ? String(value) : unescapeSpaces(String(value))
    this.#headers[header.toLowerCase().replaceAll('_', '-')] ??= text
  }

  /**
   * A line of a log collector or container runtime that a value contains. Undefined if there is none.
   */
  get inner(): string | undefined {
    return this.#text('inner')?.trim()
  }

  /** The request in that line. If the line has no time, it has that of the other values. */
  innerRequest(parseLine: LineParser): LoggedRequest | undefined {
    const { inner } = this
    if (inner === undefined) return undefined
    const atMs = this.#time()
    const dated = () => `${new Date(atMs as number).toISOString()} ${inner}`
    return parseLine(inner) ?? (atMs === undefined ? undefined : parseLine(dated()))
  }

  /** Returns undefined if the values describe no request. `timeBefore` is the text before them. */
  toRequest(timeBefore = ''): LoggedRequest | undefined {
    const line = REQUEST_LINE.exec(this.#text('line') ?? '') ?? []
    const [, method = this.#text('method'), target = this.#text('target')] = line
    const atMs = this.#time() ?? parseLogTime(timeBefore)
    if (method === undefined || target === undefined || atMs === undefined) return undefined
    const query = this.#text('query')?.replace(/^\?|^-$/, '') ?? ''
    const hasQuery = query === '' || target.includes('?')
    return {
      atMs,
      ip: clientAddress(this.#text('client'), [this.#text('forwarded') ?? '']),
      ...requestLine(method, hasQuery ? target : `${target}?${query}`, this.#text('host')),
      status: parseStatus(this.#text('status')),
      headers: knownHeaders(this.#headers),
    }
  }

  #text(kind: keyof typeof NAMES): string | undefined {
    const name = NAMES[kind].find((candidate) => this.#values.has(candidate))
    return name === undefined ? undefined : String(this.#values.get(name))
  }

  /** Some names also stand for durations, or for only the date. */
  #time(): number | undefined {
    const [date, time] = [this.#values.get('date'), this.#values.get('time')]
    // The W3C format has no offset, because its times are in UTC.
    if (typeof time === 'string' && CLOCK.test(time)) return parseLogTime(`${date} ${time}Z`)
    for (const name of NAMES.time) {
      const atMs = parseLogTime(this.#values.get(name) ?? '')
      if (atMs !== undefined) return atMs
    }
    return undefined
  }
}

export function plainName(name: string): string {
  return name.toLowerCase().replaceAll(/[^a-z0-9]/g, '')
}

/** CloudFront writes spaces as `%20`, and IIS as `+`. Others put quotes around the value. */
function unescapeSpaces(text: string): string {
  if (text.includes(' ')) return text
  if (!text.includes('%20')) return text.replaceAll(/\+(\+?)/g, ' $1')
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}

function words(text: string): readonly string[] {
  return text.split(/\s+/)
}
