import { rateLimit } from 'weir/fetch'
import { node } from '../../weir.js'

const limit = rateLimit({ node, rule: 'api', key: () => 'alice' })

export const GET = (request) => limit(request, () => new Response('fine'))
