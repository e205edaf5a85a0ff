import { WeirRequestError } from 'weir/fetch'
import { node } from '../../weir.js'

export async function GET() {
  const error = await node.check({ rule: 'api', key: 'bob', cost: 1_000 }).catch((error) => error)
  return Response.json({ isRequestError: error instanceof WeirRequestError })
}
