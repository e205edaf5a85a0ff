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
  const response = await (body === undefined ? fetch(url) : sendJson(url, body))
  return (await response.json()) as Answer
}
