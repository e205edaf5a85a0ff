import { rateLimit } from 'weir/fetch'
import { node } from './weir.js'

const limit = rateLimit({ node, rule: 'api', key: () => 'alice' })

export function proxy(request) {
  if (request.nextUrl.pathname === '/proxied') return limit(request, () => new Response('fine'))
}
