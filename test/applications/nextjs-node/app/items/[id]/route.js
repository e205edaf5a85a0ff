import { node } from '../../../weir.js'

export const GET = async () => Response.json(await node.check({ rule: 'api', key: 'carol' }))
