import { createHash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import type { FastifyInstance, FastifyPluginCallback } from 'fastify'
import { problem } from '../../../server/problem.ts'
import { sendProblem } from '../../errors/send-problem.ts'
import { failedPrecondition } from '../../preconditions.ts'

/** By path: a file beside the built command, and its media type. */
const FILES = {
  '/': ['ui/index.html', 'text/html; charset=utf-8'],
  '/ui/page.js': ['ui/page.js', 'text/javascript; charset=utf-8'],
  '/ui/style.css': ['ui/style.css', 'text/css; charset=utf-8'],
  '/ui/icon.svg': ['ui/icon.svg', 'image/svg+xml'],
  '/ui/inter-400.woff2': ['fonts/inter-latin-400-normal.woff2', 'font/woff2'],
  '/ui/inter-700.woff2': ['fonts/inter-latin-700-normal.woff2', 'font/woff2'],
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
  /** The folder of the built command. */
  readonly folder?: URL
}

/** The live page. It contains no data: it asks the API for them, with the token of its user. */
export const livePageRoutes: FastifyPluginCallback<LivePageOptions> = (
  app,
  { folder = new URL('.', import.meta.url) },
  done,
) => {
  for (const [url, [path, type]] of Object.entries(FILES)) {
    addFile(app, url, new URL(path, folder), type)
  }
  done()
}

function addFile(app: FastifyInstance, url: string, source: URL, type: string): void {
  let file: PageFile | undefined
  app.route({
    method: ['GET', 'HEAD'],
    url,
    handler: async (request, reply) => {
      const found = file ?? (await readPageFile(source))
      if (found === undefined) return sendProblem(reply, NOT_BUILT)
      file = found
      reply.headers({ ...HEADERS, etag: `"${found.tag}"` })
      const status = failedPrecondition(request, found.tag)
      return status === undefined ? reply.type(type).send(found.content) : reply.code(status).send()
    },
  })
}

/** The page is missing if another program has bundled Weir, or if Weir runs from its sources. */
const NOT_BUILT = problem(
  'not_found',
  'The live page is not beside the code of this node: run the built command, after `npm run build`.',
)

async function readPageFile(source: URL): Promise<PageFile | undefined> {
  try {
    const content = await readFile(source)
    return { content, tag: createHash('sha256').update(content).digest('base64url') }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
}
