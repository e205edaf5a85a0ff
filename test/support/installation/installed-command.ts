import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isRunning, startWeir, type WeirProcess } from '../../../bench/harness/weir-process.ts'
import { writePreSharedKey } from '../../../src/cli/commands/keygen.ts'
import type { ServeAnnouncement } from '../../../src/cli/server/serve-context.ts'
import { freePorts } from '../../chaos/free-ports.ts'
import {
  expectOneLimit,
  firstAnswer,
  type InstalledNode,
  ONE_LIMIT_RULES,
  processorMsOf,
} from '../processes/one-limit.ts'
import { endNode } from '../processes/real-node.ts'
import type { Figures } from './built-release.ts'

/** The command `weir`, as it is installed somewhere. */
export interface InstalledCommand {
  /** An executable file, or a script `*.js`. */
  readonly program: string
  /** What runs it, such as `chroot /some/root`. */
  readonly prefix?: readonly string[]
  /** Where its files are: from here, and from the program if that differs. */
  readonly folder: string
  readonly seenAs?: string
}

type StartTimes = Required<Pick<Figures, 'firstAnswerMs' | 'processorMs'>>

export type InstalledProcess = InstalledNode & WeirProcess<ServeAnnouncement>

/**
 * Fails unless three nodes share one limit, also after one is killed. Returns the times of the start of
 * a single node.
 */
export async function expectSharedLimit(command: InstalledCommand): Promise<StartTimes> {
  await prepareFolder(command.folder)
  const times = await measureStart(command)
  const nodes = await startCluster(command)
  try {
    await expectOneLimit(nodes)
  } finally {
    await endAll(nodes)
  }
  return times
}

/** Writes the rules and the secret of the nodes. */
export async function prepareFolder(folder: string, rules = ONE_LIMIT_RULES): Promise<void> {
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, 'rules.yaml'), rules)
  await writePreSharedKey(join(folder, 'secret.key'))
}

/** Starts `weir serve` as one cluster. Its nodes are n1, n2 and so on. */
export async function startCluster(
  command: InstalledCommand,
  count = 3,
): Promise<readonly InstalledProcess[]> {
  const ports = await freePorts(3 * count)
  const peers = ports.splice(0, count).map((port) => `127.0.0.1:${port}`)
  return Promise.all(
    peers.map((peer, index) => {
      const seeds = peers.filter((other) => other !== peer).join(',') || 'none'
      const [http = 0, admin = 0] = ports.splice(0, 2)
      return startInstalled(command, `n${index + 1}`, http, [
        ...['--admin', `127.0.0.1:${admin}`, '--peer-listen', peer, '--seeds', seeds],
        ...['--secret-file', inFolder(command, 'secret.key')],
      ])
    }),
  )
}

/** Starts a node at a port of 127.0.0.1. */
export async function startInstalled(
  command: InstalledCommand,
  name: string,
  port: number,
  flags: readonly string[],
): Promise<InstalledProcess> {
  const rules = inFolder(command, 'rules.yaml')
  const words = ['--json', '--name', name, '--rules', rules, '--listen', `127.0.0.1:${port}`]
  const node = await startWeir<ServeAnnouncement>(
    ['serve', ...words, ...flags],
    command.prefix,
    command.program,
  )
  const kill = () => endNode(node, 'SIGKILL')
  return { ...node, name, url: `http://127.0.0.1:${port}`, kill }
}

export async function endAll(nodes: readonly InstalledProcess[]): Promise<void> {
  await Promise.all(nodes.filter((node) => isRunning(node.process)).map((node) => node.kill()))
}

/** Starts a single node, and measures the time until it admits a request. */
export async function measureStart(command: InstalledCommand): Promise<StartTimes> {
  const [http = 0, admin = 0] = await freePorts(2)
  const startedMs = performance.now()
  const node = await startInstalled(command, 'n1', http, ['--admin', `127.0.0.1:${admin}`])
  const firstAnswerMs = await firstAnswer(node.url, startedMs)
  const processorMs = processorMsOf(node.process.pid as number)
  await node.kill()
  return { firstAnswerMs, processorMs }
}

function inFolder({ folder, seenAs = folder }: InstalledCommand, file: string): string {
  return join(seenAs, file)
}
