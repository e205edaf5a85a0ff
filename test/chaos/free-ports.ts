import { randomInt } from 'node:crypto'
import { createServer } from 'node:net'

/**
 * Below the ports that systems give out by themselves: a node that is down may want its own again.
 * The variable sets another range on a machine that is shared.
 */
const [FIRST = 0, LAST = 0] = (process.env.TEST_PORTS ?? '20000-30000').split('-').map(Number)

/** A port is still free while its program starts, so this process gives out each one only once. */
const given = new Set<number>()

/** Ports of 127.0.0.1 on which nobody listens. */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = []
  // Long runs need more ports than there are. The early ones are in use by then, or free for good.
  if (given.size + count > (LAST - FIRST) / 2) given.clear()
  while (ports.length < count) {
    const port = randomInt(FIRST, LAST)
    if (given.has(port)) continue
    given.add(port)
    if (await isFree(port)) ports.push(port)
  }
  return ports
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer()
    server.once('error', () => resolve(false))
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)))
  })
}
