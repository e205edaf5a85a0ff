import { mkdtempSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parse, stringify } from 'yaml'
import { readRepositoryFile } from '../../deploy/read-file.ts'
import { send } from './client.ts'
import type { Cluster } from './cluster.ts'
import { type Host, inBackground } from './host.ts'
import { CONTROL_IP } from './machine.ts'

const ADDRESS = `${CONTROL_IP}:9095`

/** A real Prometheus that finds the pods of a namespace by the job of the manual. */
export class Scraper {
  readonly #cluster: Cluster
  readonly #host: Host

  /** @param alerts The groups of rules. Each alert waits for only 3 s. */
  constructor(cluster: Cluster, namespace: string, alerts: object) {
    const folder = mkdtempSync(join(cluster.folder, 'prometheus-'))
    const at = (name: string) => join(folder, name)
    const [job = ''] =
      /^scrape_configs:.*?(?=^```)/ms.exec(readRepositoryFile('docs/operation/kubernetes.md')) ?? []
    const config = parse(job.replace('.default.', `.${namespace}.`))
    config.scrape_configs[0].dns_sd_configs[0].refresh_interval = '1s'
    config.global = { scrape_interval: '2s', evaluation_interval: '1s' }
    config.rule_files = ['alerts.yml']
    writeFileSync(at('prometheus.yml'), stringify(config))
    writeFileSync(at('alerts.yml'), stringify(alerts).replaceAll(/ for: \w+$/gm, ' for: 3s'))
    writeFileSync(at('resolv.conf'), `nameserver ${CONTROL_IP}\n`)
    this.#cluster = cluster
    this.#host = cluster.startHost('prometheus', [
      `mount --bind ${at('resolv.conf')} /etc/resolv.conf`,
      inBackground(
        'prometheus',
        `--config.file=${at('prometheus.yml')}`,
        `--storage.tsdb.path=${at('data')}`,
        `--web.listen-address=${ADDRESS}`,
      ),
    ])
  }

  /** The values of a label in the result of a query. Undefined while Prometheus starts. */
  async labels(query: string, label: string): Promise<string[] | undefined> {
    const url = `http://${ADDRESS}/api/v1/query?query=${encodeURIComponent(query)}`
    const [reply] = await send(this.#cluster.machines[0], [{ url }])
    if (reply?.status !== 200) return undefined
    const series: { metric: Record<string, string> }[] = JSON.parse(reply.body).data.result
    return series.map(({ metric }) => metric[label] ?? '')
  }

  stop(): Promise<void> {
    return this.#host.stop()
  }
}
