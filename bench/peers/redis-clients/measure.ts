import { cpuSeconds } from '../../harness/cpu-time.ts'
import { findProgram } from '../../harness/program.ts'
import { findRedis, startRedis } from '../../harness/redis-server.ts'
import { TestBed } from '../../harness/test-bed.ts'
import { TOKEN_BUCKET } from '../../harness/token-bucket-script.ts'
import { KEYS } from '../../load/workload.ts'
import { type Contender, interleave, type Rounds } from '../../results/interleave.ts'
import { withRetry } from '../retry.ts'

/** Connections, each with one pipeline in flight. */
export const CONNECTIONS = 50
/** Commands in a pipeline. */
export const PIPELINES = [1, 16]

/** Never refuses here, so that every check is recorded: 1000 tokens a second. */
const BURST = 1_000_000
const TOKEN_US = 1_000

const RULES = `version: 1
rules:
  - name: bench
    limits: [{ rate: 1000/s }]
    limits_from_request: true
`

/** `redis-benchmark` replaces the end with the number of a key. */
const KEY = 'customer:__rand_int__'

/** One server with pipelines of one length. The list has one item for each round. */
export interface RedisClientsFinding {
  readonly title: string
  readonly commands: number
  /** Processor time of a check at the server, in microseconds. */
  readonly cpuUs: readonly number[]
}

interface Server {
  readonly title: string
  readonly port: number
  readonly pid: number
  /** The command that checks a key. */
  readonly words: readonly string[]
}

/** Returns the findings, or the reason why nothing can be measured. */
export async function measureRedisClients(
  rounds: Rounds,
): Promise<readonly RedisClientsFinding[] | string> {
  const missing = [findRedis(), findProgram('redis-benchmark', '--version', 'redis-tools')]
  const reason = missing.find((found) => found !== true)
  if (reason !== undefined) return reason
  if (cpuSeconds(process.pid) === undefined) return 'this system does not tell processor times'
  return TestBed.with(async (stand) => {
    const servers = [await startWeirForRedisClients(stand), await startRedisScript(stand)]
    const findings: RedisClientsFinding[] = []
    for (const commands of PIPELINES) {
      const turns = servers.map((server) => {
        const turn = redisClientTurn(stand, server, commands)
        // An overloaded node refuses checks, which ends redis-benchmark.
        return [server.title, (ms: number) => withRetry(server.title, () => turn(ms))]
      })
      const results = await interleave<string, number>(rounds, Object.fromEntries(turns))
      for (const { title } of servers) {
        findings.push({ title, commands, cpuUs: results[title] as number[] })
      }
    }
    return findings
  })
}

/** A node that has no peers. */
export async function startWeirForRedisClients(stand: TestBed): Promise<Server> {
  const rules = stand.write('redis-clients.yaml', RULES)
  const { redis = '', pid } = await stand.singleNode(['--redis', '127.0.0.1:0', '--rules', rules])
  const numbers = [BURST - 1, 1_000 * 60, 60, 1].map(String)
  const words = ['CL.THROTTLE', KEY, ...numbers]
  return { title: 'Weir, `CL.THROTTLE`', port: Number(new URL(redis).port), pid, words }
}

async function startRedisScript(stand: TestBed): Promise<Server> {
  const { port, pid } = await startRedis(stand, 'server')
  const load = ['redis-cli', '-p', `${port}`, 'SCRIPT', 'LOAD', TOKEN_BUCKET]
  const digest = (await stand.output('load', load)).trim()
  const words = ['EVALSHA', digest, '1', KEY, `${TOKEN_US}`, `${BURST}`, '1']
  return { title: 'Redis, token bucket in Lua', port, pid, words }
}

/**
 * Returns the processor time of a check in microseconds. The number of commands follows the speed of
 * the previous turn, so that a turn has its length.
 */
export function redisClientTurn(
  stand: TestBed,
  { port, pid, words }: Server,
  commands: number,
): Contender<number> {
  let perSecond = 10_000 * commands
  return async (turnMs) => {
    const count = Math.ceil((perSecond * turnMs) / 1_000)
    const beforeS = cpuSeconds(pid) as number
    const output = await stand.output('load', [
      ...['redis-benchmark', '-p', `${port}`, '-c', `${CONNECTIONS}`, '-P', `${commands}`],
      ...['-n', `${count}`, '-r', `${KEYS}`, '--csv', ...words],
    ])
    perSecond = Number(/","([\d.]+)"/.exec(output.trim().split('\n').at(-1) ?? '')?.[1])
    return (((cpuSeconds(pid) as number) - beforeS) * 1e6) / count
  }
}
