import { createHash } from 'node:crypto'
import type { FastifyInstance, FastifyPluginCallback } from 'fastify'
import { problem } from '../../../server/problem.ts'
import { sendProblem } from '../../errors/send-problem.ts'
import { failedPrecondition } from '../../preconditions.ts'
import type { PageFiles } from './page-files.ts'

/** By path: the name of a file, and its media type. */
const FILES = {
  '/': ['index.html', 'text/html; charset=utf-8'],
  '/ui/page.js': ['page.js', 'text/javascript; charset=utf-8'],
  '/ui/style.css': ['style.css', 'text/css; charset=utf-8'],
  '/ui/icon.svg': ['icon.svg', 'image/svg+xml'],
  '/ui/inter-400.woff2': ['inter-400.woff2', 'font/woff2'],
  '/ui/inter-700.woff2': ['inter-700.woff2', 'font/woff2'],
} as const

/** The page runs only its own scripts, talks only to this server, and cannot be in a frame. */
const CONTENT_SECURITY_POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "font-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  // Scripts cannot turn text into HTML.
  "require-trusted-types-for 'script'",
  "trusted-types 'none'",
].join('; ')

const HEADERS = {
  'content-security-policy': CONTENT_SECURITY_POLICY,
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
  'cache-control': 'no-cache',
}

interface PageFile {
  readonly content: Buffer
  /** The entity tag, without quotes. */
  readonly tag: string
}

export interface LivePageOptions {
  /** Default: those of the build, which are loaded when the page is first opened. */
  readonly files?: PageFiles
}

/** The live page. It contains no data: it asks the API for them, with the token of its user. */
export const livePageRoutes: FastifyPluginCallback<LivePageOptions> = (app, { files }, done) => {
  for (const [url, [name, type]] of Object.entries(FILES)) {
    addFile(app, url, () => loadPageFile(name, files), type)
  }
  done()
}

function addFile(
  app: FastifyInstance,
  url: string,
  load: () => Promise<PageFile | undefined>,
  type: string,
): void {
  let file: PageFile | undefined
  app.route({
    method: ['GET', 'HEAD'],
    url,
    handler: async (request, reply) => {
      const found = file ?? (await load())
      if (found === undefined) return sendProblem(reply, NOT_BUILT)
      file = found
      reply.headers({ ...HEADERS, etag: `"${found.tag}"` })
      const status = failedPrecondition(request, found.tag)
      return status === undefined ? reply.type(type).send(found.content) : reply.code(status).send()
    },
  })
}

const NOT_BUILT = problem(
  'not_found',
  'This node runs from the sources, without the live page: run the built command, after `npm run build`.',
)

async function loadPageFile(name: string, given?: PageFiles): Promise<PageFile | undefined> {
  const file = (given ?? (await import('./page-files.ts')).PAGE_FILES)[name]
  if (file === undefined) return undefined
  const content = Buffer.from(...file)
  return { content, tag: createHash('sha256').update(content).digest('base64url') }
}
