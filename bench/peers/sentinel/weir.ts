import type { ChildProcess } from 'node:child_process'
import { join } from 'node:path'
import { writePreSharedKey } from '../../../src/cli/commands/keygen.ts'
import { keyTexts } from '../../load/workload.ts'
import { waitFor } from './clock.ts'
import { type Deployment, FAULTY_MACHINE, type Machines } from './machines.ts'
import { type KeysByOwner, LIMITS, MACHINES, type Rule } from './workload.ts'

/** The machines are new, so all their ports are free. */
const PORTS = { data: 8080, admin: 8081, peer: 4001 }
const CANDIDATE_KEYS = 600

export interface WeirDeployment extends Deployment {
  readonly keys: Readonly<Record<Rule, KeysByOwner>>
}

/** Starts three nodes with default options and the policy `fair`. Resolves when they agree on the owners. */
export async function deployWeir(machines: Machines): Promise<WeirDeployment> {
  const secretFile = join(machines.stand.folder, 'secret.key')
  await writePreSharedKey(secretFile)
  const rules = Object.entries(LIMITS).map(([name, { text, count }]) => ({
    name,
    on_partition: 'fair',
    limits: [{ rate: text, burst: count }],
  }))
  const rulesFile = machines.stand.write('rules.yaml', JSON.stringify({ version: 1, rules }))
  const seeds = MACHINES.map((machine) => `${machines.addressOf(machine)}:${PORTS.peer}`)
  const start = (machine: number) =>
    machines.startNode(machine, [
      ...['serve', '--json', '--name', nodeName(machine), '--rules', rulesFile],
      ...['--listen', `${machines.addressOf(machine)}:${PORTS.data}`, '--open-access'],
      ...['--admin', `127.0.0.1:${PORTS.admin}`, '--log-level', 'warn'],
      ...['--peer-listen', seeds[machine] as string, '--seeds', seeds.join()],
      ...['--secret-file', secretFile],
    ])
  const servers = await Promise.all(MACHINES.map(start))
  const applications = await machines.startApplications('weir', PORTS.data)

  const candidates = keyTexts(CANDIDATE_KEYS)
  const keysOf = async (rule: Rule): Promise<KeysByOwner> => {
    let owners: readonly (string | null)[] = []
    await waitFor('a cluster of three nodes', async () => {
      const job = { ownersOf: { rule, keys: candidates } }
      const views = await Promise.all(applications.map((application) => application.ask(job)))
      owners = views[0] as (string | null)[]
      const isAgreed = new Set(views.map(String)).size === 1
      return isAgreed && !owners.includes(null) && new Set(owners).size === MACHINES.length
    })
    return MACHINES.map((machine) => candidates.filter((_, at) => owners[at] === nodeName(machine)))
  }
  const keys = { rate: await keysOf('rate'), quota: await keysOf('quota') }
  return { applications, servers, decider: servers[FAULTY_MACHINE] as ChildProcess, keys }
}

function nodeName(machine: number): string {
  return `n${machine + 1}`
}
