// An application on a machine of the cluster. It prints the replies to its requests as JSON.
//
//   client.mjs list      reads a list of requests from its input, and sends one after the other
//   client.mjs load MS   reads such a list from the first line, and repeats it until its input closes.
//                        It sends a request every MS milliseconds

import { once } from 'node:events'
import { Agent, request as plainRequest } from 'node:http'
import { request as secureRequest } from 'node:https'
import { createInterface } from 'node:readline'
import { json, text } from 'node:stream/consumers'

/** Never repeats a request. The status of one that fails is 0. */
async function send({ url, body, ...options }, agent = false) {
  const request = url.startsWith('https:') ? secureRequest : plainRequest
  const method = body === undefined ? 'GET' : 'POST'
  const signal = AbortSignal.timeout(5_000)
  const sentMs = Date.now()
  try {
    const response = await new Promise((resolve, reject) => {
      request(url, { method, agent, signal, ...options }, resolve)
        .on('error', reject)
        .end(body)
    })
    const { statusCode: status, headers } = response
    return { status, rateLimit: headers.ratelimit, body: await text(response), sentMs }
  } catch (error) {
    return { status: 0, body: error.message, sentMs }
  }
}

const [command, intervalMs] = process.argv.slice(2)
const replies = []
if (command === 'list') {
  for (const request of await json(process.stdin)) replies.push(await send(request))
} else {
  const input = createInterface(process.stdin)
  const closed = once(input, 'close')
  const requests = JSON.parse((await once(input, 'line'))[0])
  // Every second request opens a new connection.
  const kept = new Agent({ keepAlive: true })
  const next = () => {
    const turn = replies.length
    replies.push(send(requests[turn % requests.length], turn % 2 === 0 && kept))
  }
  const timer = setInterval(next, Number(intervalMs))
  console.error('started')
  await closed
  clearInterval(timer)
}
console.log(JSON.stringify(await Promise.all(replies)))
