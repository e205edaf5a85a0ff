import { isObject } from '../sdk/client/answer.ts'
import {
  type AccessOptions,
  type AdminCommandOptions,
  type NodeRequest,
  requestOrFail,
  unexpectedResponseError,
} from './node-client.ts'

/** The parameters of a request. Undefined ones are not sent. */
type Query = Readonly<Record<string, string | number | undefined>>

/** Returns the body of the response. Throws `CommandError` without `field`: that is no Weir node. */
export async function requestObject<Body>(
  address: string,
  request: NodeRequest,
  access: AccessOptions,
  field: keyof Body,
): Promise<Body> {
  const body = await requestOrFail(address, request, access)
  if (isObject(body) && field in body) return body as Body
  throw unexpectedResponseError(address)
}

/** The same for a `GET` of the admin server. */
export function readAdmin<Body>(
  options: AdminCommandOptions,
  path: string,
  query: Query,
  field: keyof Body,
): Promise<Body> {
  const request = { method: 'GET', path: `${path}${queryText(query)}` } as const
  return requestObject<Body>(options.admin, request, options, field)
}

/** `?name=value`, or nothing. */
export function queryText(query: Query): string {
  const given = new URLSearchParams()
  for (const [name, value] of Object.entries(query)) {
    if (value !== undefined) given.set(name, `${value}`)
  }
  return given.size === 0 ? '' : `?${given}`
}
