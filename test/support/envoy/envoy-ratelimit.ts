import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { envoyRateLimitProgram } from '../../../bench/peers/gateway/rate-limit-services.ts'
import { RateLimitClient } from './rate-limit-client.ts'

/** envoyproxy/ratelimit with its Redis. All calls use Unix sockets in a temporary folder. */
export class EnvoyRateLimit {
  readonly #folder = mkdtempSync(join(tmpdir(), 'weir-ratelimit-'))
  readonly #processes: ChildProcess[] = []
  readonly client = new RateLimitClient(`unix:${this.#folder}/grpc`)

  /** `files`: the text of each configuration file by its name. */
  async start(
    files: Readonly<Record<string, string>>,
    settings: Readonly<Record<string, string>>,
  ): Promise<void> {
    mkdirSync(join(this.#folder, 'config'))
    for (const [name, text] of Object.entries(files)) {
      writeFileSync(join(this.#folder, 'config', name), text)
    }
    const redis = join(this.#folder, 'redis')
    this.#run('redis-server', ['--port', '0', '--unixsocket', redis, '--save', ''])
    await this.#waitFor(async () => existsSync(redis))
    this.#run(envoyRateLimitProgram.file, [], {
      GRPC_UDS: join(this.#folder, 'grpc'),
      HOST: '127.0.0.1',
      PORT: '0',
      DEBUG_HOST: '127.0.0.1',
      DEBUG_PORT: '0',
      USE_STATSD: 'false',
      DISABLE_STATS: 'true',
      REDIS_SOCKET_TYPE: 'unix',
      REDIS_URL: redis,
      LOG_LEVEL: 'fatal',
      RUNTIME_ROOT: this.#folder,
      RUNTIME_WATCH_ROOT: 'false',
      ...settings,
    })
    await this.#waitFor(async () => (await this.client.health('ratelimit')).status === 'SERVING')
  }

  async close(): Promise<void> {
    this.client.close()
    await Promise.all(this.#processes.map(end))
    rmSync(this.#folder, { recursive: true })
  }

  #run(command: string, args: string[], variables: Readonly<Record<string, string>> = {}): void {
    const env = { PATH: process.env.PATH, ...variables }
    this.#processes.push(spawn(command, args, { env, stdio: 'ignore' }))
  }

  async #waitFor(isReady: () => Promise<boolean>): Promise<void> {
    while (!(await isReady())) {
      const ended = this.#processes.find(({ exitCode }) => exitCode !== null)
      if (ended !== undefined) throw new Error(`${ended.spawnfile} has ended`)
      await delay(50)
    }
  }
}

async function end(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null) return
  const exited = once(child, 'exit')
  child.kill()
  await exited
}
