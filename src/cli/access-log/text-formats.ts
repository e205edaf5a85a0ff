import { isAddressList } from './client-address.ts'
import { HOST } from './line-head.ts'
import type { LoggedRequest } from './logged-request.ts'
import { NamedValues } from './named-values.ts'

// Each value has a maximum length, or cannot contain the next one. So a long line causes no
// backtracking.
const TIME = [
  String.raw`\d{4}-\d\d-\d\dT[\d:.]{5,20}Z`,
  String.raw`\d{10}\.\d{1,9}`,
  String.raw`\d{4}\/\d\d\/\d\d (?:- )?[\d:]{5,8}`,
  String.raw`\d{4}-\d\d-\d\d [\d:]{8} [-+]\d{4}`,
  String.raw`\d\d\/\w{3}\/\d{4}:[\d:]{8} [-+]\d{4}`,
].join('|')
const WHOLE_TIME = `(?<!\\d)(?:${TIME})`
const VALUES: Readonly<Record<string, string>> = {
  time: WHOLE_TIME,
  sent: WHOLE_TIME,
  client: String.raw`(?<![\w.:[\]])[\da-f.:[\]]{2,45}`,
  port: String.raw`\d{1,5}`,
  status: String.raw`\d{3}`,
  captures: String.raw`(?:\{[^{}]*\} )*`,
}
/** Values in quotes or brackets, by what precedes them in a pattern. */
const ENCLOSED: Readonly<Record<string, string>> = {
  '"': String.raw`(?:[^"\\]|\\.)*`,
  '\\[': String.raw`[^[\]]{1,40}`,
}

/**
 * Formats that put the client, the host or the user agent where the common format has other values.
 * `%name` is a value, and `%_` one that does not matter. The first format that fits counts.
 */
const FORMATS = [
  // Istio, Envoy
  '[%time] "%request" %status %_ %_ %_ "%_" %_ %_ %_ %_ "%fwd" "%useragent" "%_" "%authority" "%_" %_ %_ %_ %client',
  '[%time] "%request" %status %_ %_ %_ %_ %_ "%fwd" "%useragent" "%_" "%authority" "%_"',
  // HAProxy with TLS, HAProxy
  '%client:%port [%time] %_ %_ %_ %status %_ %_ %_ %_ %_ %_ %captures"%request" %_ %authority/%_/',
  '%client:%port [%time] %_ %_ %_ %status %_ %_ %_ %_ %_ %_ %captures"%request"',
  // AWS: application load balancer, classic load balancer, S3
  '%sent %_ %client:%port %_ %_ %_ %_ %status %_ %_ %_ "%request" "%useragent" %_ %_ %_ "%_" "%_" "%_" %_ %time',
  '%time %_ %client:%port %_ %_ %_ %_ %status %_ %_ %_ "%request" "%useragent"',
  '[%time] %client %_ %_ %_ %_ "%request" %status %_ %_ %_ %_ %_ "%referer" "%useragent"',
  // Squid, Gin
  '%time %_ %client %_/%status %_ %method %url',
  '%time | %status | %_ | %client | %method "%url"',
  // uWSGI, PHP-FPM, the web server of PHP
  '%client %_ {%_ vars in %_ bytes} [%time] %method %url => generated %_ bytes in %_ msecs (%_ %status)',
  '%client %_ {%_ vars in %_ bytes} [%time] %method %url => generated %_ bytes in %_ msecs via %_ (%_ %status)',
  '%client - %time "%request" %status',
  '%client - %_ %time "%request" %status',
  '[%time] %client:%port [%status]: %method %url',
  // actix-web, chi, Rails
  '[%time %_ %_] %client "%request" %status %_ "%referer" "%useragent"',
  '%time "%request" from %client:%port - %status',
  '%time %_ "%request" from %client:%port - %status',
  'Started %method "%url" for %client at %time',
].map(compileFormat)

function compileFormat(format: string): RegExp {
  const pattern = format
    .replaceAll(/[[\](){}|]/g, '\\$&')
    .replaceAll(' ', ' +')
    .replaceAll(/("|\\\[)?%(\w+)/g, (_, start = '', name: string) => {
      const value = ENCLOSED[start] ?? VALUES[name] ?? '\\S+'
      return `${start}(${name === '_' ? '?:' : `?<${name}>`}${value})`
    })
  return new RegExp(pattern, 'i')
}

export function parseFormats(line: string): LoggedRequest | undefined {
  for (const format of FORMATS) {
    const { captures = '', ...found } = format.exec(line)?.groups ?? {}
    if (found.time === undefined) continue
    const values = new NamedValues()
    for (const [name, value] of Object.entries(found)) values.add(name, value)
    addCaptures(values, captures)
    const request = values.toRequest()
    if (request !== undefined) return request
  }
  return undefined
}

/** HAProxy writes headers of the request without their names: `{shop.example|curl/8.5.0} {nginx}` */
function addCaptures(values: NamedValues, captures: string): void {
  const [first = ''] = captures.split('}')
  for (const value of first.slice(1).split('|')) {
    if (isAddressList(value)) values.add('fwd', value)
    else if (HOST.test(value)) values.add('host', value)
    else if (/^\w[\w.-]*\/\d/.test(value)) values.add('useragent', value)
  }
}
