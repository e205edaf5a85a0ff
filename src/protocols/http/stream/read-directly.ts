import type { Readable } from 'node:stream'

/**
 * Emits `data` directly for each chunk that needs no buffering. `Readable` would also schedule a further read,
 * which a socket does not need, because it reads until `push` returns false. For a single check, that
 * costs as much as its decision. (The option `onread` does the same, but not for accepted sockets.)
 */
export function readDirectly(socket: Readable): void {
  const { push } = socket
  socket.push = (chunk: Buffer | null) => {
    if (chunk === null || !socket.readableFlowing || socket.readableLength > 0)
      return push.call(socket, chunk)
    socket.emit('data', chunk)
    return true
  }
}
