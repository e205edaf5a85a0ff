import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { findProgram } from '../../../bench/harness/program.ts'
import { isRunning } from '../../../bench/harness/weir-process.ts'
import { missingNetworkTools, type NetworkLinks } from '../../chaos/network-links.ts'
import { within } from '../processes/real-node.ts'

/** Why there can be no long link here. Installs the programs if that is possible. */
export function missingForLongLink(): string | undefined {
  const missing = missingNetworkTools()
  if (missing !== undefined) return missing
  if (!existsSync('/dev/net/tun')) return 'there is no /dev/net/tun'
  return [
    findProgram('vde_switch', '--version', 'vde-switch'),
    findProgram('wirefilter', '--help', 'vde-wirefilter', 1),
  ].find((found) => found !== true)
}

/**
 * Moves some cables to a second switch, and connects both switches with a delay. Programs delay the
 * packets, because not every kernel has `netem`.
 */
export class LongLink {
  readonly #prefix: readonly string[]
  readonly #programs: ChildProcess[] = []

  constructor(links: NetworkLinks) {
    this.#prefix = links.under('switch')
  }

  /** `folder` is for the sockets of the programs. */
  async open(farNames: readonly string[], roundTripMs: number, folder: string): Promise<void> {
    this.#link('add', 'far-bridge', 'up', 'type', 'bridge')
    for (const name of farNames) this.#link('set', `to-${name}`, 'master', 'far-bridge')
    const sockets = []
    for (const [tap, bridge] of Object.entries({ near: 'bridge', far: 'far-bridge' })) {
      const socket = join(folder, tap)
      this.#run('ip', 'tuntap', 'add', tap, 'mode', 'tap')
      this.#link('set', tap, 'master', bridge, 'up')
      this.#start('vde_switch', '--hub', '--sock', socket, '--tap', tap)
      await within(5_000, async () => existsSync(join(socket, 'ctl')))
      sockets.push(socket)
    }
    this.#start('wirefilter', '--vde-plug', sockets.join(':'), '--delay', `${roundTripMs / 2}`)
  }

  /** Drops all packets in both directions. */
  cut(): void {
    this.#link('set', 'near', 'nomaster')
  }

  restore(): void {
    this.#link('set', 'near', 'master', 'bridge')
  }

  /** The sum of both directions so far, with the headers of Ethernet, IP and TCP. */
  bytes(): number {
    const [{ stats64 }] = JSON.parse(this.#run('ip', '-json', '-stats', 'link', 'show', 'near'))
    return stats64.rx.bytes + stats64.tx.bytes
  }

  async close(): Promise<void> {
    const running = this.#programs.filter(isRunning)
    for (const program of running) program.kill('SIGKILL')
    await Promise.all(running.map((program) => once(program, 'exit')))
  }

  #link(...words: string[]): void {
    this.#run('ip', 'link', ...words)
  }

  #run(...words: string[]): string {
    const [command = '', ...args] = [...this.#prefix, ...words]
    return execFileSync(command, args, { encoding: 'utf8' })
  }

  /** The programs end with their input, so they do not outlive this process. */
  #start(...words: string[]): void {
    const [command = '', ...args] = [...this.#prefix, ...words]
    this.#programs.push(spawn(command, args, { stdio: ['pipe', 'ignore', 'ignore'] }))
  }
}
