import { register } from 'prom-client'
import { createNode } from 'weir'

const { ADMIN, PEER, SEEDS = 'peers.invalid:4001', SECRET } = process.env

export const node = await createNode({
  rules: [{ name: 'api', limits: [{ rate: '100/d' }] }],
  cluster: { seeds: SEEDS, secret: SECRET, listen: PEER },
  dataDir: 'none',
  admin: ADMIN,
  registry: register,
})
