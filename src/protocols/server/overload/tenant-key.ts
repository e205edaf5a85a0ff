import type { IncomingMessage } from 'node:http'
import {
  cookieReader,
  queryReader,
  requestHeaderReader,
} from '../../../rules/matching/field-readers.ts'
import {
  expandText,
  hasVariables,
  type KeyTemplate,
  parseKeyTemplate,
  variableText,
} from '../../../rules/matching/key-template.ts'
import type { RequestFacts } from '../../../rules/matching/request-facts.ts'
import type { ClientAddressReader } from '../auth/client-address.ts'
import { type TenantHash, TenantUsage } from './tenant-usage.ts'

/**
 * Reads the option `tenantKey`, a template like the keys of rules.
 *
 * @throws Error if it is malformed, or needs more than the head of a request
 */
export function parseTenantKey(text: string): KeyTemplate {
  const template = parseKeyTemplate(text)
  if (typeof template === 'string') throw new Error(template)
  if (!hasVariables(template)) {
    throw new Error(
      `${JSON.stringify(text)} has no variable, so all requests would be of one tenant: write for example {header.x-tenant}`,
    )
  }
  for (const part of template.parts) {
    if (typeof part === 'string' || (part.type !== 'descriptor' && part.type !== 'rule')) continue
    throw new Error(
      `{${variableText(part)}} is not known before the body is read: use a header, such as {header.x-tenant}`,
    )
  }
  return template
}

/** The tenants of a node, for all protocols: who sent a request, and how much each has used. */
export class Tenants {
  readonly usage = new TenantUsage()
  readonly #template: KeyTemplate

  /** @throws Error like `parseTenantKey` */
  constructor(tenantKey: string) {
    this.#template = parseTenantKey(tenantKey)
  }

  /** Requests without a value for the template are those of one tenant. */
  identify(facts: RequestFacts): TenantHash {
    const expansion = expandText(this.#template, '', facts)
    return this.usage.hashOf(expansion.type === 'key' ? expansion.key : '')
  }
}

const noValue = (): undefined => undefined

/** The facts for the template in a protocol that has no HTTP request. */
export function tenantFacts(header: RequestFacts['header'], ip: string | undefined): RequestFacts {
  return { header, ip, query: noValue, cookie: noValue, descriptor: noValue }
}

/** What the head of a request says. Each value is read when the template needs it. */
export class RequestHead implements RequestFacts {
  readonly header: RequestFacts['header']
  readonly #request: IncomingMessage
  readonly #clientAddress: ClientAddressReader

  constructor(request: IncomingMessage, clientAddress: ClientAddressReader) {
    this.#request = request
    this.#clientAddress = clientAddress
    this.header = requestHeaderReader(request.headers)
  }

  get method(): string | undefined {
    return this.#request.method
  }

  get path(): string | undefined {
    return this.#request.url
  }

  get host(): string | undefined {
    return this.header('host')
  }

  get ip(): string | undefined {
    return this.#clientAddress(this.#request)
  }

  query(name: string): string | undefined {
    return queryReader(this.path)(name)
  }

  cookie(name: string): string | undefined {
    return cookieReader(this.header)(name)
  }

  descriptor(): undefined {
    return undefined
  }
}
