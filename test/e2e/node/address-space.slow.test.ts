import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, test } from 'vitest'
import { RealCluster } from '../../support/processes/real-cluster.ts'
import { isAlive, startNode, within } from '../../support/processes/real-node.ts'

const cluster = new RealCluster()
afterEach(() => cluster.stop())

// Other systems do not enforce `ulimit -v`.
test.runIf(process.platform === 'linux')(
  'a node with 4 GB of addresses reloads from 3 to 30 rules, and counts for each',
  async () => {
    mkdirSync(cluster.folder, { recursive: true })
    const file = join(cluster.folder, 'many-rules.json')
    const names = Array.from({ length: 30 }, (_, at) => `rule-${at}`)
    const write = (count: number) => {
      const rules = names.slice(0, count).map((name) => ({ name, limits: [{ rate: '100/h' }] }))
      writeFileSync(file, JSON.stringify({ version: 1, rules }))
    }
    write(3)
    const addresses = ['--listen', '127.0.0.1:0', '--admin', '127.0.0.1:0', '--peer-listen', 'none']
    const limited = ['sh', '-c', 'ulimit -v 4000000; exec "$0" "$@"']
    const node = await startNode('n1', ['--rules', file, ...addresses], limited)
    cluster.nodes.push(node)
    const allowedOf = async (rule: string, keys: number) => {
      const checks = Array.from({ length: keys }, (_, at) => ({ rule, key: `key-${at}` }))
      const response = await fetch(`${node.url}/v1/check`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ checks }),
      })
      return (await response.text()).match(/"allowed":true/g)?.length ?? 0
    }
    write(names.length)
    node.process.kill('SIGHUP')
    await within(30_000, async () => !isAlive(node) || (await allowedOf('rule-29', 1)) > 0)
    for (const name of names) expect(await allowedOf(name, 300)).toBe(300)
  },
)
