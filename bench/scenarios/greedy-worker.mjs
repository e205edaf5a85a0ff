// Sends the next request on each connection as soon as the last one has a response, also after 503.
import { once } from 'node:events'
import { connect } from 'node:net'
import { parentPort, workerData } from 'node:worker_threads'

const { port, connections, first, request, counts } = workerData
const sockets = []
// A busy node accepts connections slowly, so the load starts when all are open.
for (let opened = 0; opened < connections; opened++) {
  const socket = connect(port, '127.0.0.1').setNoDelay()
  socket.write(first)
  await once(socket, 'data')
  sockets.push(socket)
}
const bytes = Buffer.from(request)
for (const socket of sockets) {
  socket.on('error', () => undefined)
  socket.on('data', (chunk) => {
    if (chunk.toString('latin1', 0, 5) !== 'HTTP/') return
    Atomics.add(counts, chunk.toString('latin1', 9, 12) === '503' ? 1 : 0, 1)
    socket.write(bytes)
  })
  socket.write(bytes)
}
parentPort.postMessage('started')
