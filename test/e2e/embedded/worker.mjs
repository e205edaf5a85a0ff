// A worker of node:cluster with a node. Its primary calls the methods of that node.
import { createNode } from '../../../dist/bin/index.js'

const node = await createNode(JSON.parse(process.env.OPTIONS))
process.on('message', async ([method, argument]) =>
  process.send((await node[method](argument)) ?? {}),
)
process.send(node.name)
