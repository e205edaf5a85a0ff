import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'

/** Serves one published package to npm. Returns what ends it. */
export async function serveNpmPackage(
  tarball: string,
  { name, version }: { readonly name: string; readonly version: string },
  port: number,
): Promise<() => void> {
  const file = readFileSync(tarball)
  const integrity = `sha512-${createHash('sha512').update(file).digest('base64')}`
  const dist = { tarball: `http://127.0.0.1:${port}/package.tgz`, integrity }
  const versions = { [version]: { name, version, bin: { weir: './dist/bin/main.js' }, dist } }
  const description = JSON.stringify({ name, 'dist-tags': { latest: version }, versions })
  const server = createServer(({ url }, response) => {
    response.end(url === '/package.tgz' ? file : description)
  })
  server.listen(port, '127.0.0.1')
  await once(server, 'listening')
  return () => {
    server.close()
    server.closeAllConnections()
  }
}
