import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { freePorts } from '../chaos/free-ports.ts'
import { PATIENCE_MS } from '../support/patience.ts'
import { RealCluster } from '../support/processes/real-cluster.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { packedWeir, runIn } from './install.ts'
import { Instance } from './instance.ts'

// Next.js replaces the global `fetch` with one that caches. Each route has a rule of its own.

const NEXT = ['env', 'NEXT_TELEMETRY_DISABLED=1', 'node_modules/.bin/next']
const INSTALL_MS = 600_000

const ROUTE = readFileSync(new URL('nextjs/route.js', import.meta.url), 'utf8').replace(
  'onFailure:',
  `deadlineMs: ${PATIENCE_MS}, onFailure:`,
)
const SETUP = ROUTE.slice(0, ROUTE.indexOf('export function GET'))
const CLIENT = SETUP.replace(/rateLimit\(\{ client: (.*), rule: 'api' \}\)/, '$1')

const FORCE_CACHE = "export const fetchCache = 'force-cache'\n"
const DYNAMIC = "export const dynamic = 'force-dynamic'\n"
/** It reads nothing of the request, so only its check can keep it from being prerendered. */
const PAGE = `${CLIENT}import { notFound } from 'next/navigation'
export default async function Page() {
  const { allowed } = await limit.check({ rule: 'api', key: 'all' })
  return allowed ? 'hello' : notFound()
}
`

const ROUTES = {
  plain: ROUTE,
  'force-dynamic': ROUTE + DYNAMIC,
  'default-cache': `${ROUTE}export const fetchCache = 'default-cache'`,
  'force-cache': ROUTE + FORCE_CACHE,
  'only-cache': `${ROUTE}export const fetchCache = 'only-cache'`,
  edge: `${ROUTE}${FORCE_CACHE}export const runtime = 'edge'`,
  'own-fetch': `${ROUTE.replace('onFailure:', 'fetch: (url, init) => fetch(url, { ...init }), onFailure:')}${FORCE_CACHE}`,
  'static-route': `${CLIENT}export async function GET() {
  const { allowed } = await limit.check({ rule: 'api', key: 'all' })
  return new Response('hello', { status: allowed ? 200 : 429 })
}`,
}
const PAGES = { 'static-page': PAGE, 'cached-page': PAGE + DYNAMIC + FORCE_CACHE }
const MIDDLEWARE = `${ROUTE.replace('function GET', 'default function middleware')}
export const config = { matcher: '/middleware' }`

const NAMES = [...Object.keys(ROUTES), ...Object.keys(PAGES), 'middleware']
const RULES = JSON.stringify({
  version: 1,
  rules: NAMES.map((name) => ({ name, limits: [{ rate: '5/h' }] })),
})

function writeApp(folder: string): void {
  const write = (path: string, code: string, rule = '') => {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), code.replace("rule: 'api'", `rule: '${rule}'`))
  }
  write('package.json', '{}')
  write('app/layout.js', 'export default ({ children }) => <html><body>{children}</body></html>')
  write('app/health/route.js', "export const GET = () => new Response('fine')")
  for (const [name, code] of Object.entries(ROUTES)) write(`app/${name}/route.js`, code, name)
  for (const [name, code] of Object.entries(PAGES)) write(`app/${name}/page.js`, code, name)
  write('middleware.js', MIDDLEWARE, 'middleware')
}

describe.each([
  { next: 14, react: 18 },
  { next: 16, react: 19 },
])('Next.js $next', ({ next, react }) => {
  const { folder } = temporaryFolder()
  const cluster = new RealCluster()
  let instance: Instance | undefined

  beforeAll(async () => {
    writeApp(folder)
    const packages = [`next@${next}`, `react@${react}`, `react-dom@${react}`, await packedWeir()]
    await runIn(folder, ['npm', 'install', '--no-audit', '--no-fund', ...packages])
    // No node runs during the build, whose checks would count.
    const [port = 0, unused] = await freePorts(2)
    const variables = { NODE_ENV: 'production', WEIR_URL: `http://127.0.0.1:${unused}` }
    await runIn(folder, [...NEXT, 'build'], variables)
    await cluster.startNodes(1, RULES)
    const { url } = cluster.named('n1')
    const command = [...NEXT, 'start', '--hostname', '127.0.0.1', '--port', `${port}`]
    instance = new Instance(command, folder, port, [url])
    await instance.ready()
  }, INSTALL_MS)

  afterAll(async () => {
    await instance?.stop()
    await cluster.stop()
  })

  test.each(NAMES)('%s passes 5 of 20 requests', async (name) => {
    const statuses: unknown[] = []
    for (let turn = 0; turn < 20; turn++) statuses.push((await instance?.get(`/${name}`))?.status)
    const refusal = name in PAGES ? 404 : 429
    expect(statuses, instance?.log).toEqual([...Array(5).fill(200), ...Array(15).fill(refusal)])
  })
})
