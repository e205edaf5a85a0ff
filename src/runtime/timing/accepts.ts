import { subscribe, unsubscribe } from 'node:diagnostics_channel'

/** Node.js publishes each connection that a server of this process accepts, also one of the user's program. */
const ACCEPTED = 'net.server.socket'

/** Returns the function that ends the calls. */
export function watchAccepts(onAccepted: () => void): () => void {
  subscribe(ACCEPTED, onAccepted)
  return () => void unsubscribe(ACCEPTED, onAccepted)
}
