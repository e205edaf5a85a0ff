import type { ChildProcess } from 'node:child_process'
import { waitFor } from './clock.ts'
import { type Deployment, FAULTY_MACHINE, type Machines } from './machines.ts'
import {
  DOWN_AFTER_MS,
  FAILOVER_TIMEOUT_MS,
  PRIMARY_NAME,
  REPLICA_LAG_SECONDS_MAX,
} from './redis-settings.ts'
import { MACHINES } from './workload.ts'

export interface RedisSetup {
  readonly title: string
  readonly replicas: number
  readonly minReplicasToWrite: number
  /** The machines are new, so all their ports are free. */
  readonly port: number
  readonly sentinelPort: number
}

export const REDIS_SETUPS: readonly RedisSetup[] = [
  {
    title: 'Redis, 1 replica',
    replicas: 1,
    minReplicasToWrite: 0,
    port: 7001,
    sentinelPort: 7101,
  },
  // With one replica, this setting would make the new primary refuse all writes after a failover.
  {
    title: 'Redis, 2 replicas, `min-replicas-to-write 1`',
    replicas: 2,
    minReplicasToWrite: 1,
    port: 7002,
    sentinelPort: 7102,
  },
]

const QUORUM = 2

/** Resolves when each Sentinel knows the replicas and the other Sentinels. */
export async function deployRedis(machines: Machines, setup: RedisSetup): Promise<Deployment> {
  const { replicas, minReplicasToWrite, port, sentinelPort } = setup
  const primary = `${machines.addressOf(FAULTY_MACHINE)} ${port}`
  const ask = (machine: number, at: number, command: string) => {
    const address = ['-h', machines.addressOf(machine), '-p', `${at}`]
    return machines.output(machine, ['redis-cli', ...address, ...command.split(' ')])
  }
  const settings = [
    ...['save ""', 'appendonly no', 'repl-diskless-sync-delay 0'],
    `min-replicas-to-write ${minReplicasToWrite}`,
    `min-replicas-max-lag ${REPLICA_LAG_SECONDS_MAX}`,
  ]
  const stores = MACHINES.slice(0, 1 + replicas).map((machine) =>
    startServer(machines, machine, port, [
      ...settings,
      `dbfilename ${port}-${machine}.rdb`,
      ...(machine === FAULTY_MACHINE ? [] : [`replicaof ${primary}`]),
    ]),
  )
  // A Sentinel looks for new replicas only every 10 s, so they start first.
  await waitFor('the replicas of Redis', async () => {
    const info = await ask(FAULTY_MACHINE, port, 'info replication')
    return info.match(/state=online/g)?.length === replicas
  })
  const watch = [
    `sentinel monitor ${PRIMARY_NAME} ${primary} ${QUORUM}`,
    `sentinel down-after-milliseconds ${PRIMARY_NAME} ${DOWN_AFTER_MS}`,
    `sentinel failover-timeout ${PRIMARY_NAME} ${FAILOVER_TIMEOUT_MS}`,
  ]
  const sentinels = MACHINES.map((machine) =>
    startServer(machines, machine, sentinelPort, watch, ['--sentinel']),
  )
  const expected = `status=ok,address=${primary.replace(' ', ':')},slaves=${replicas},sentinels=${MACHINES.length}`
  for (const machine of MACHINES) {
    await waitFor('the Sentinels', async () =>
      (await ask(machine, sentinelPort, 'info sentinel')).includes(expected),
    )
  }
  return {
    applications: await machines.startApplications('redis', sentinelPort),
    servers: [...stores, ...sentinels],
    decider: stores[FAULTY_MACHINE] as ChildProcess,
  }
}

function startServer(
  machines: Machines,
  machine: number,
  port: number,
  settings: readonly string[],
  flags: readonly string[] = [],
): ChildProcess {
  const lines = [
    ...[`bind ${machines.addressOf(machine)}`, `port ${port}`, 'protected-mode no'],
    `dir "${machines.stand.folder}"`,
    ...settings,
  ]
  const file = machines.stand.write(`${port}-${machine}.conf`, `${lines.join('\n')}\n`)
  return machines.start(machine, ['redis-server', file, ...flags], ['ignore', 'ignore', 'inherit'])
}
