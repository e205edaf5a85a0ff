import { X509Certificate } from 'node:crypto'
import type { ConnectionOptions } from 'node:tls'
import { Agent, request } from 'undici'
import { expandHome } from '../base/expand-home.ts'
import { parseTokens } from '../base/options/bearer-token.ts'
import { CommandError } from '../base/terminal/exit-code.ts'
import type { OutputFormat } from '../base/terminal/output.ts'
import { printable } from '../base/terminal/printable.ts'
import { readPem } from '../protocols/server/auth/pem.ts'
import { readTokens } from '../protocols/server/auth/token-file.ts'
import { PRIORITY_HEADER, type Priority } from '../rules/priority.ts'
import { isObject, type ResponseHeaders } from '../sdk/client/answer.ts'
import { ENDPOINT_FORMAT, type Endpoint, parseEndpoint } from '../sdk/client/http/endpoint.ts'

/** A request to one of a node's servers. */
export interface NodeRequest {
  readonly method: 'GET' | 'POST' | 'DELETE'
  readonly path: string
  readonly body?: unknown
  /** How important it is while the node is overloaded. Default: `normal`. */
  readonly priority?: Priority | undefined
}

export interface NodeResponse {
  readonly status: number
  readonly headers: ResponseHeaders
  /** Parsed JSON, or the text if it is not JSON. */
  readonly body: unknown
}

/** The files that authenticate the command to the node, and the node to the command. */
export interface AccessOptions {
  /** The first token in the file is sent. */
  readonly tokenFile?: string | undefined
  /** Sent if there is no file. */
  readonly token?: string | undefined
  /** The authority of the node's certificate, if it is not a well-known one. */
  readonly caFile?: string | undefined
  /** The certificate of the node itself. Only this one is accepted, whatever names it has. */
  readonly pinnedFile?: string | undefined
  readonly certFile?: string | undefined
  readonly keyFile?: string | undefined
}

/** The options of every command that uses the admin server. */
export interface AdminCommandOptions extends AccessOptions {
  readonly admin: string
  readonly output: OutputFormat
}

/** The form in which `weir serve` takes the same address. */
const HOST_AND_PORT = /^([\w.-]+|\[[\da-f:.]+\]):\d+$/i
/** Replaces the list of all routes: a command that asks for an unknown path has the wrong address. */
const ADDRESS_HINT =
  'Give --url the address for checks, and --admin that of the admin server of the same release.'
/** A healthy node answers within milliseconds. */
const RESPONSE_TIMEOUT_MS = 10_000
/** Characters of an unknown response that an error repeats: it may be a complete web page. */
const ERROR_TEXT_LENGTH_MAX = 200
/** Bytes of a response. The longest one describes a cluster of a thousand members. */
const RESPONSE_BYTES_MAX = 4 * 1024 * 1024

/**
 * Sends a request to the node at `address`: `http://host:port`, `https://host:port` or
 * `unix:/path`. Throws `CommandError` if there is no response, or a file is not usable.
 */
export async function sendRequest(
  address: string,
  nodeRequest: NodeRequest,
  access: AccessOptions = {},
): Promise<NodeResponse> {
  const { origin, headers: authorization, agent, isOpen } = await openConnection(address, access)
  try {
    const { statusCode, headers, body } = await request(`${origin}${nodeRequest.path}`, {
      dispatcher: agent,
      method: nodeRequest.method,
      signal: AbortSignal.timeout(RESPONSE_TIMEOUT_MS),
      headers: {
        ...authorization,
        ...(nodeRequest.body !== undefined && { 'content-type': 'application/json' }),
        ...(nodeRequest.priority !== undefined && { [PRIORITY_HEADER]: nodeRequest.priority }),
      },
      ...(nodeRequest.body !== undefined && { body: JSON.stringify(nodeRequest.body) }),
    })
    return { status: statusCode, headers, body: jsonOrText(await body.text()) }
  } catch (cause) {
    throw unreachableError(address, cause, isOpen() ? nodeRequest : undefined)
  } finally {
    await agent.destroy()
  }
}

/** Where and how requests are sent. The caller destroys the agent. */
interface NodeConnection {
  readonly origin: string
  readonly headers: { readonly authorization?: string }
  readonly agent: Agent
  /** Whether the node can have received a request. */
  readonly isOpen: () => boolean
}

/** `responseBytesMax`: -1 for responses of any length. */
export async function openConnection(
  address: string,
  access: AccessOptions,
  responseBytesMax = RESPONSE_BYTES_MAX,
): Promise<NodeConnection> {
  const { origin, socketPath } = parseNodeAddress(address)
  const { authorization, ...connect } = await loadAccess(access)
  const agent = new Agent({
    connect: { ...connect, ...(socketPath !== undefined && { socketPath }) },
    maxResponseSize: responseBytesMax,
    // Only the errors of HTTP/1.1 show whether a node was reached.
    allowH2: false,
  })
  let isOpen = false
  agent.once('connect', () => {
    isOpen = true
  })
  return { origin, headers: authorization, agent, isOpen: () => isOpen }
}

/**
 * Returns the body of a successful response. Throws `CommandError` with the message of the node for
 * any other.
 */
export async function requestOrFail(
  address: string,
  nodeRequest: NodeRequest,
  access: AccessOptions = {},
): Promise<unknown> {
  const response = await sendRequest(address, nodeRequest, access)
  if (response.status >= 200 && response.status < 300) return response.body
  throw errorFromResponse(address, response, nodeRequest)
}

/** Requests that change something, and the command that shows it. */
const CHANGES: readonly (readonly [request: RegExp, shownBy: string])[] = [
  [/^(POST|DELETE) \/api\/v1\/rate-limits(?!.*dry_run=true)/, 'weir limits history'],
  [/^POST \/api\/v1\/rollouts(?!.*dry_run=true)/, 'weir rollout status'],
  [/^POST \/api\/v1\/cluster/, 'weir cluster status'],
  [/^POST \/v1\/reset/, 'weir peek'],
]

type SentRequest = Pick<NodeRequest, 'method' | 'path'>

/** `sent`: what the node may have received. */
export function unreachableError(
  address: string,
  cause: unknown,
  sent?: SentRequest,
): CommandError {
  const lines = [`no answer from ${address}: ${failureReason(cause)}`, ...doubtLines(sent)]
  return new CommandError(lines, { cause, exit: 'unreachable' })
}

/** The body of the response is the `cause` of the error. */
export function errorFromResponse(
  address: string,
  { status, body }: NodeResponse,
  sent?: SentRequest,
): CommandError {
  const { code = 'internal' } = isObject(body) ? body : {}
  // Such an answer comes from a proxy that has not waited, or from a node that did not finish.
  const isUncertain = status >= 500 && code === 'internal'
  const lines = `${address} answered ${status}: ${errorText(body)}`.split('\n')
  return new CommandError([...lines, ...(isUncertain ? doubtLines(sent) : [])], {
    cause: body,
    exit: 'rejected',
  })
}

/** A node can make a change although its answer is late or lost. */
function doubtLines(sent?: SentRequest): readonly string[] {
  const change = CHANGES.find(([request]) => request.test(`${sent?.method} ${sent?.path}`))
  if (change === undefined) return []
  return [`the change may have been made: "${change[1]}" shows whether, also on another node`]
}

export function unexpectedResponseError(address: string): CommandError {
  return new CommandError(`${address} did not answer like a Weir node: check the address`, {
    exit: 'rejected',
  })
}

type Trust = Pick<ConnectionOptions, 'ca' | 'allowPartialTrustChain' | 'checkServerIdentity'>

interface LoadedAccess extends Trust {
  readonly authorization: { readonly authorization?: string }
  readonly cert?: string
  readonly key?: string
}

async function loadAccess(access: AccessOptions): Promise<LoadedAccess> {
  const [tokenFile, caFile, pinnedFile, certFile, keyFile] = [
    access.tokenFile,
    access.caFile,
    access.pinnedFile,
    access.certFile,
    access.keyFile,
  ].map((path) => path && expandHome(path))
  try {
    const [tokens, ca, pinned, cert, key] = await Promise.all([
      tokenFile && readTokens(tokenFile, `token file ${tokenFile}`),
      caFile && readPem('certificate authority', caFile, 'CERTIFICATE'),
      pinnedFile && readPem('certificate', pinnedFile, 'CERTIFICATE'),
      certFile && readPem('client certificate', certFile, 'CERTIFICATE'),
      keyFile && readPem('private key', keyFile, 'PRIVATE KEY'),
    ])
    const [token] = tokens || (access.token ? parseTokens(access.token, 'WEIR_TOKEN') : [])
    return {
      authorization: token === undefined ? {} : { authorization: `Bearer ${token.secret}` },
      ...(ca && { ca }),
      ...(pinned && trustOnly(pinned)),
      ...(cert && { cert }),
      ...(key && { key }),
    }
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause)
    throw new CommandError(reason, { cause, exit: 'configuration' })
  }
}

/** `chain`: a certificate in PEM, which those of its authorities may follow. */
function trustOnly(chain: string): Trust {
  const { raw } = new X509Certificate(chain)
  return {
    ca: chain,
    allowPartialTrustChain: true,
    checkServerIdentity(_host, presented) {
      if (presented.raw.equals(raw)) return undefined
      return new Error('its certificate is not the one in WEIR_TLS_CERT: pass --ca-file')
    },
  }
}

function parseNodeAddress(address: string): Endpoint {
  const endpoint = parseEndpoint(HOST_AND_PORT.test(address) ? `http://${address}` : address)
  if (endpoint !== undefined) return endpoint
  throw new CommandError(`the address of the node is not valid: ${ENDPOINT_FORMAT}`, {
    exit: 'usage',
  })
}

function jsonOrText(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return text
  }
}

/**
 * The title and detail of a problem (RFC 9457), or the beginning of any other body. The detail has
 * only the first of several errors and names the part of the request, so the errors replace it.
 */
function errorText(body: unknown): string {
  const { title, detail, errors, known } = isObject(body) ? body : {}
  const [first = detail, ...others] = Array.isArray(errors) ? errors.map(fieldErrorText) : []
  const parts = [title, first].filter((part) => typeof part === 'string')
  if (Array.isArray(known)) return `${parts.join(': ').split(' Known routes: ')[0]} ${ADDRESS_HINT}`
  if (parts.length > 0) return [parts.join(': '), ...others].map(printable).join('\n  ')
  const text = JSON.stringify(body)
  return text.length > ERROR_TEXT_LENGTH_MAX ? `${text.slice(0, ERROR_TEXT_LENGTH_MAX)}...` : text
}

/** `error`: one of the list `errors` in a problem. */
export function fieldErrorText(error: unknown): string {
  const { pointer, detail } = isObject(error) ? error : {}
  return pointer === '' ? String(detail) : `${pointer}: ${detail}`
}

function failureReason(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  if (error.name === 'TimeoutError') return `timeout after ${RESPONSE_TIMEOUT_MS / 1_000} s`
  // If all addresses of a host name fail, the error of Node has no message, only a code.
  return error.message || ('code' in error ? String(error.code) : error.name)
}
