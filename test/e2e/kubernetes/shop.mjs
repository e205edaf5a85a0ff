// An application on port 8080. It passes each request to its sidecar once, so it hides no failure.

import { createServer, request } from 'node:http'

const server = createServer((incoming, response) => {
  // A client that keeps a connection could use it just as the server closes it.
  response.shouldKeepAlive = false
  const options = { method: incoming.method, headers: { 'content-type': 'application/json' } }
  const check = request(process.env.WEIR_URL + incoming.url, options, (answer) => {
    answer.pipe(response.writeHead(answer.statusCode))
  })
  incoming.pipe(check).on('error', () => response.destroy())
}).listen(8080)

process.on('SIGTERM', () => server.close(() => process.exit()))
