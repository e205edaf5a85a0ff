import {
  createServer,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type Server,
  type ServerResponse,
  request as send,
} from 'node:http'
import { pipeline } from 'node:stream'
import { isLocalName } from '../../protocols/server/auth/browsers.ts'
import { type Problem, problem } from '../../protocols/server/problem.ts'
import type { DevCluster } from './cluster.ts'
import type { DemoControls } from './controls.ts'
import { DEMO_HEADER } from './demo-state.ts'

const DEMO_PATH = /^\/api\/v1\/demo(?:\/([^?]*))?(?:\?|$)/
/** The page and the API. Health and metrics are about one process, so no other node answers them. */
const CLUSTER_PATH = /^\/(?:$|\?|ui\/|api\/)/

const FOREIGN_ORIGIN = problem(
  'foreign_origin',
  'Only the page of the demo and programs may control it: open the address that weir dev prints.',
)
const NO_ROUTE = problem(
  'not_found',
  'The demo has no such route: use GET /api/v1/demo, or POST to traffic/start, traffic/stop, network/split, network/heal, nodes/NAME/kill or nodes/NAME/restart below it.',
)

/**
 * The admin port of a node of the demo. It belongs to `weir dev`, which answers the routes of the
 * demo and passes all other requests on. So nodes have no such routes, and the page outlives its node.
 */
export function createAdminProxy(
  name: string,
  cluster: DevCluster,
  controls: DemoControls,
): Server {
  // An import of limits may take any time.
  return createServer({ requestTimeout: 0 }, (request, response) => {
    const { url = '' } = request
    const demo = DEMO_PATH.exec(url)
    if (demo !== null) {
      void control(request, demo[1], controls)
        .catch((error) => problem('internal', `${error}`))
        .then((failure) => answer(response, failure, controls))
      return
    }
    const own = cluster.running.filter((node) => node.name === name)
    const others = CLUSTER_PATH.test(url) ? cluster.running.filter((it) => it.name !== name) : []
    const addresses = [...own, ...others].map(({ admin }) => admin)
    forward(request, response, addresses)
  })
}

async function control(
  { method, headers }: IncomingMessage,
  path: string | undefined,
  controls: DemoControls,
): Promise<Problem | undefined> {
  if (isForeign(headers)) return FOREIGN_ORIGIN
  if (path === undefined) return method === 'GET' ? undefined : NO_ROUTE
  const action = method === 'POST' ? controls.actions.get(path) : undefined
  if (action === undefined) return NO_ROUTE
  const reason = await action()
  return reason === undefined ? undefined : problem('invalid_request', reason)
}

/** Whether a page of another origin has sent it, or one whose name was redirected to this machine. */
function isForeign({ host, origin, 'sec-fetch-site': site }: IncomingHttpHeaders): boolean {
  const isOtherOrigin = origin !== undefined && origin !== `http://${host}`
  // `none`: the user has typed the address.
  const isOtherSite = site !== undefined && site !== 'same-origin' && site !== 'none'
  return isOtherOrigin || isOtherSite || !isLocalName(host)
}

function answer(response: ServerResponse, failure: Problem | undefined, controls: DemoControls) {
  response.writeHead(failure?.status ?? 200, {
    'content-type': failure === undefined ? 'application/json' : 'application/problem+json',
    'cache-control': 'no-store',
  })
  response.end(JSON.stringify(failure ?? controls.state()))
}

/**
 * Asks the first of the nodes. `Host` and `Origin` stay as they are, so that the node refuses other
 * pages as usual. Only a request that changes nothing is repeated at the next node.
 */
function forward(
  request: IncomingMessage,
  response: ServerResponse,
  [address, ...others]: readonly string[],
): void {
  if (address === undefined || response.destroyed) {
    response.destroy()
    return
  }
  const { method, url: path, headers } = request
  const sent = send(address, { method, path, headers, agent: false }, (received) => {
    response.writeHead(received.statusCode ?? 502, { ...received.headers, [DEMO_HEADER]: 'true' })
    // `weir tail` waits for the head of an answer whose body may come much later.
    response.flushHeaders()
    pipeline(received, response, () => undefined)
  })
  sent.on('error', () => {
    if (!response.headersSent) forward(request, response, method === 'GET' ? others : [])
  })
  response.on('close', () => sent.destroy())
  request.pipe(sent)
}
