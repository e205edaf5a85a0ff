import { PATIENCE_MS } from '../patience.ts'
import { within } from '../processes/real-node.ts'

/** Sends the value as JSON with `POST`. */
export function sendJson(url: string, body: object, headers = {}): Promise<Response> {
  return fetch(url, {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...headers },
    body: JSON.stringify(body),
  })
}

/** The JSON of the response to a `GET`, or to a `POST` if there is a body. */
export async function fetchJson<Answer>(url: string, body?: object): Promise<Answer> {
  const response = await unlessShed(() => (body === undefined ? fetch(url) : sendJson(url, body)))
  return (await response.json()) as Answer
}

/** Sends a request again while the node sheds it. Such a request counts nothing. */
export function unlessShed(send: () => Promise<Response>): Promise<Response> {
  return within(PATIENCE_MS, async () => {
    const response = await send()
    const isShed = response.status === 503 && /"overloaded"/.test(await response.clone().text())
    return !isShed && response
  })
}
