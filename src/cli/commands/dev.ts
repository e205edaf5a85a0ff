import { mkdtempSync, rmSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { SMALL_CLUSTER_MEMBERS_MAX } from '../../../cluster/membership/cluster-mode.ts'
import type { ExitCode } from '../../base/terminal/exit-code.ts'
import type { Terminal } from '../../base/terminal/terminal.ts'
import { DEMO_RULES } from '../../rules/demo-rules.ts'
import { createAdminProxy } from '../dev/admin-proxy.ts'
import { DevCluster } from '../dev/cluster.ts'
import { DemoControls } from '../dev/controls.ts'
import { DemoCounter } from '../dev/counter.ts'
import { findExampleLimit, findTrafficLimit } from '../dev/examples.ts'
import { devAnnouncement, devInstructions } from '../dev/output.ts'
import { DemoPorts, LOOPBACK, listenOnLoopback } from '../dev/ports.ts'
import { DemoTraffic } from '../dev/traffic.ts'
import { requestOrFail } from '../node-client.ts'
import type { ServeAnnouncement } from '../server/serve-context.ts'
import { waitForStopSignal } from '../server/stop-signal.ts'
import { loadRulesOrFail } from './rules/rules.ts'

interface DevOptions {
  readonly nodes: number
  /** A rules file. Undefined: the demo rules. */
  readonly rules?: string
  /** The port for checks of n1. The next nodes use the next ports. 0: free ports. */
  readonly port?: number
  readonly json?: boolean
}

/** Enough keys that each node probably asks each other one. */
const WARM_UP_KEYS = 10

/** `weir dev`: runs a cluster of processes on loopback until it is stopped. */
export async function dev(options: DevOptions, terminal: Terminal): Promise<ExitCode> {
  const folder = mkdtempSync(join(tmpdir(), 'weir-dev-'))
  // Also after a second Ctrl-C, which ends this process at once.
  process.once('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }))
  const rulesFile = resolve(options.rules ?? join(folder, 'rules.yaml'))
  const cluster = new DevCluster({ folder, rulesFile }, terminal)
  const stop = waitForStopSignal(() => cluster.kill())
  // A closed terminal would otherwise end this process without removing the folder. The listener
  // stays, because the shell and the system can each send this signal.
  const hangUp = new Promise((resolve) => process.on('SIGHUP', resolve))
  let traffic: DemoTraffic | undefined
  const run = async (): Promise<ExitCode> => {
    if (options.rules === undefined) await writeFile(rulesFile, DEMO_RULES)
    const book = await loadRulesOrFail(rulesFile)
    const ports = new DemoPorts(options.port)
    const started = await cluster.start(options.nodes, ports)
    const example = findExampleLimit(book, Date.now())
    if (example !== undefined) await warmUp(started, example.rule)
    const limit = findTrafficLimit(book, Date.now())
    traffic = limit && new DemoTraffic(limit, () => cluster.running)
    const isTrafficOn = () => traffic?.isOn === true
    // In a large cluster, only three nodes have a copy of a key.
    const hasCounter = options.rules === undefined && options.nodes <= SMALL_CLUSTER_MEMBERS_MAX
    const counter = hasCounter ? new DemoCounter(() => cluster.running, isTrafficOn) : undefined
    const controls = new DemoControls(cluster, traffic, counter)
    const nodes = await Promise.all(
      started.map(async (node, index) => {
        const proxy = createAdminProxy(node.name, cluster, controls)
        const port = await ports.listenForAdmin(index, (it) => listenOnLoopback(proxy, it))
        const admin = `http://${LOOPBACK}:${port}`
        controls.pages.set(node.name, admin)
        return { ...node, admin }
      }),
    )
    const announcement = devAnnouncement(nodes, book.coreRules)
    const lines = options.json
      ? [JSON.stringify(announcement)]
      : devInstructions(announcement, example, terminal, ports.taken)
    for (const line of lines) terminal.print(line)
    await cluster.ended
    return 'failure'
  }
  try {
    return await Promise.race([run(), Promise.race([stop, hangUp]).then((): ExitCode => 'ok')])
  } finally {
    traffic?.stop()
    await cluster.stop()
  }
}

/** Makes each node load and compile what it needs for checks. Takes no tokens. */
async function warmUp(nodes: readonly ServeAnnouncement[], rule: string): Promise<void> {
  const keys = Array.from({ length: WARM_UP_KEYS }, (_, index) => `warm-up-${index}`)
  const body = { rule, keys, cost: 0 }
  for (const { http } of nodes) {
    await requestOrFail(http[0] ?? '', { method: 'POST', path: '/v1/check', body })
  }
}
