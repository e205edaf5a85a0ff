import type { AddressInfo, ListenOptions, Server } from 'node:net'

/**
 * Starts a server. Returns its URL with the port in use, or the path of its Unix socket.
 *
 * @param scheme The beginning of the URL, such as `http`.
 */
export async function openServer(
  server: Server,
  options: ListenOptions,
  scheme: string,
): Promise<string> {
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject)
    server.listen(options, () => {
      server.off('error', reject)
      resolve()
    })
  })
  const address = server.address() as AddressInfo | string
  if (typeof address === 'string') return address
  const host = address.family === 'IPv6' ? `[${address.address}]` : address.address
  return `${scheme}://${host}:${address.port}`
}
