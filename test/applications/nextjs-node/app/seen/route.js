import { node } from '../../weir.js'

export async function GET() {
  const { limit, remaining } = await node.check({ rule: 'api', key: 'alice', cost: 0 })
  const { id } = node.cluster().members.find(({ self }) => self)
  return Response.json({ id, limit, remaining })
}
