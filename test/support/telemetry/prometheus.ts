import { renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { stringify } from 'yaml'
import { freePort } from '../../../bench/harness/program.ts'
import { within } from '../processes/real-node.ts'
import { Program } from '../proxies/proxy-program.ts'

const START_MS_MAX = 60_000

/** Time passes faster in alerts. Prometheus reads the nodes twice a second. */
const SHORTER: ReadonlyMap<string, string> = new Map([
  ['30s', '2s'],
  ['1m', '5s'],
  // Longer than the time between two snapshots of a node.
  ['3m', '15s'],
  ['5m', '10s'],
  ['10m', '10s'],
  ['1h', '15s'],
  ['1d', '30s'],
])

const TARGETS_FILE = 'targets.json'

interface Target {
  readonly url: string
}

/** A real Prometheus with the rules of `alerts`, whose durations are shortened. */
export class Prometheus {
  readonly #url: string
  readonly #program: Program
  readonly #folder: string

  private constructor(url: string, program: Program, folder: string) {
    this.#folder = folder
    this.#url = url
    this.#program = program
  }

  static async start(
    folder: string,
    nodes: readonly Target[],
    alerts: string,
    evenShorter: Readonly<Record<string, string>> = {},
  ): Promise<Prometheus> {
    writeTargets(folder, nodes)
    const config = {
      global: { scrape_interval: '500ms', scrape_timeout: '400ms', evaluation_interval: '500ms' },
      rule_files: ['alerts.yml'],
      scrape_configs: [{ job_name: 'weir', file_sd_configs: [{ files: [TARGETS_FILE] }] }],
    }
    writeFileSync(join(folder, 'prometheus.yml'), stringify(config))
    const shortened = alerts.replace(/\b\d+[smhd]\b/g, (duration) => {
      const shorter = evenShorter[duration] ?? SHORTER.get(duration)
      if (shorter === undefined) throw new Error(`no shorter time for ${duration}`)
      return shorter
    })
    writeFileSync(join(folder, 'alerts.yml'), shortened)
    const port = await freePort()
    const words = [
      `--config.file=${join(folder, 'prometheus.yml')}`,
      `--storage.tsdb.path=${join(folder, 'prometheus')}`,
      `--web.listen-address=127.0.0.1:${port}`,
      '--log.level=error',
    ]
    const program = new Program('prometheus', words, folder)
    await program.listening(port)
    const url = `http://127.0.0.1:${port}`
    await within(START_MS_MAX, async () => (await fetch(`${url}/-/ready`)).ok)
    const prometheus = new Prometheus(url, program, folder)
    await within(
      START_MS_MAX,
      async () => (await prometheus.query('up')).length === nodes.length,
      250,
    )
    return prometheus
  }

  /** Replaces the targets, as service discovery does. Prometheus follows within five seconds. */
  setTargets(nodes: readonly Target[]): void {
    writeTargets(this.#folder, nodes)
  }

  /** The present values of a query. */
  async query(query: string): Promise<number[]> {
    const response = await fetch(`${this.#url}/api/v1/query?${new URLSearchParams({ query })}`)
    if (!response.ok) throw new Error(`${query}: ${await response.text()}`)
    const { data } = (await response.json()) as { data: { result: { value: [number, string] }[] } }
    return data.result.map(({ value }) => Number(value[1]))
  }

  /** The names of the alerts that fire. */
  async firing(): Promise<ReadonlySet<string>> {
    const response = await fetch(`${this.#url}/api/v1/alerts`)
    const { data } = (await response.json()) as Alerts
    const firing = data.alerts.filter(({ state }) => state === 'firing')
    return new Set(firing.map(({ labels }) => labels.alertname))
  }

  stop(): Promise<void> {
    return this.#program.stop()
  }
}

function writeTargets(folder: string, nodes: readonly Target[]): void {
  const file = join(folder, TARGETS_FILE)
  const targets = nodes.map(({ url }) => new URL(url).host)
  writeFileSync(`${file}.new`, JSON.stringify([{ targets }]))
  renameSync(`${file}.new`, file)
}

interface Alerts {
  readonly data: {
    readonly alerts: readonly {
      readonly state: 'pending' | 'firing'
      readonly labels: { readonly alertname: string }
    }[]
  }
}

/** A query of the dashboard as Grafana sends it if all nodes and rules are chosen. */
export function dashboardQuery(expr: string, rateInterval: string): string {
  return expr
    .replaceAll('$cluster', 'weir')
    .replace(/\$namespace|\$node|\$rule/g, '.*')
    .replaceAll('$__rate_interval', rateInterval)
}
