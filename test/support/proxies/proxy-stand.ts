import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer, type RequestListener, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join, resolve } from 'node:path'
import { freePort } from '../../../bench/harness/program.ts'
import { RealCluster } from '../processes/real-cluster.ts'
import { type RealNode, within } from '../processes/real-node.ts'
import type { ProxyProgram } from './proxies.ts'
import { Program } from './proxy-program.ts'

const RECIPES = resolve(import.meta.dirname, '../../../deploy/proxies')

const START_MS_MAX = 10_000

/** What clients get while no node answers: what the recipe does as it is, or its alternative. */
export type Choice = 'as written' | 'alternative'

/** A proxy with the recipe of the repository, an app behind it, and the node that it asks. */
export class ProxyStand {
  /** What reached the app. */
  readonly reached: string[] = []
  url = ''
  nodePort = 0
  readonly #proxy: ProxyProgram
  readonly #cluster = new RealCluster()
  readonly #app: Server
  #program: Program | undefined

  constructor(proxy: ProxyProgram, app?: RequestListener) {
    this.#proxy = proxy
    this.#app = app === undefined ? createApp(this.reached) : createServer(app)
  }

  /** @param token The access token that the proxy gets, in the way that its recipe describes. */
  async start(rules: string, choice: Choice = 'as written', token?: string): Promise<void> {
    await this.#cluster.prepare(rules)
    this.#app.listen(0, '127.0.0.1')
    await once(this.#app, 'listening')
    this.nodePort = await freePort()
    const port = await freePort()
    const internalPort = await freePort()
    this.url = `http://127.0.0.1:${port}`
    const ports = new Map([
      ['8080', this.nodePort],
      ['3000', (this.#app.address() as AddressInfo).port],
      ['8000', port],
      ['8079', internalPort],
    ])
    const recipe = (file: string) => {
      const text = readFileSync(join(RECIPES, file), 'utf8')
      const chosen = choice === 'as written' ? text : withAlternative(text)
      return chosen
        .replaceAll(/\b(8080|3000|8000|8079)\b/g, (found) => `${ports.get(found)}`)
        .replace('Weir-Token "";', `Weir-Token "${token ?? ''}";`)
    }
    const { folder } = this.#cluster
    const words = this.#proxy.words(folder, recipe)
    this.#program = new Program(this.#proxy.command(), words, folder, { WEIR_TOKEN: token })
    await this.#program.listening(port)
    // Traefik listens before it has read its routes.
    const headers = { connection: 'close' }
    await within(START_MS_MAX, async () => (await fetch(this.url, { headers })).status !== 404)
    this.reached.length = 0
  }

  /** Starts a node at the address that the proxy knows. */
  startNode(name = 'n1', ...flags: readonly string[]): Promise<RealNode> {
    return this.#cluster.launch(name, [], ['--listen', `127.0.0.1:${this.nodePort}`, ...flags])
  }

  async stop(): Promise<void> {
    // First the nodes: a proxy that ends waits for their answers.
    await this.#cluster.stop()
    await this.#program?.stop()
    this.#app.close()
    this.#app.closeAllConnections()
  }
}

/** Activates the lines that a recipe has as comments after "... instead:". */
function withAlternative(recipe: string): string {
  return recipe.replaceAll(/(?<=instead:\n)(?:[ \t]*# .*\n)+/g, (lines) =>
    lines.replaceAll(/^([ \t]*)# /gm, '$1'),
  )
}

/** Answers with what it was asked, except at `/broken`. */
function createApp(reached: string[]): Server {
  return createServer((request, response) => {
    const chunks: Buffer[] = []
    request.on('data', (chunk: Buffer) => chunks.push(chunk))
    request.on('end', () => {
      const said = `${request.method} ${request.url} ${Buffer.concat(chunks).toString()}`
      reached.push(said)
      if (request.url === '/broken') return response.destroy()
      response.statusCode = request.url === '/forbidden' ? 403 : 200
      response.end(said)
    })
  })
}
