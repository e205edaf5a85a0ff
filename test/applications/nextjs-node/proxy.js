import { rateLimit } from 'weir/fetch'
import { node } from './weir.js'

const limit = rateLimit({ node, rule: 'api', key: () => 'alice' })

// It has no matcher: after an edit, Turbopack gives routes the former code until the proxy has run.
export function proxy(request) {
  if (request.nextUrl.pathname === '/proxied') return limit(request, () => new Response('fine'))
}
