import { expect, onTestFinished, test, vi } from 'vitest'
import { findProgram, freePorts } from '../../bench/harness/program.ts'
import { PATIENCE_MS } from '../support/patience.ts'
import { Program } from '../support/proxies/proxy-program.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { readRepositoryFile } from './read-file.ts'

const NAME = 'prometheus-alertmanager'
const found = [findProgram('prometheus', '--version'), findProgram(NAME, '--version')]
const { folder, write } = temporaryFolder()

async function start(name: string, config: string, port: number, ...words: string[]) {
  const file = write(`${name}.yml`, config)
  const address = `--web.listen-address=127.0.0.1:${port}`
  const program = new Program(name, [`--config.file=${file}`, address, ...words], folder)
  onTestFinished(() => program.stop())
  await program.listening(port)
}

test('Alertmanager gets the alerts of Prometheus', async ({ skip }) => {
  const missing = found.find((each) => each !== true)
  if (missing !== undefined) return skip(missing)
  const local = ['127.0.0.1', '127.0.0.1', '127.0.0.1']
  const [manager, prometheus, stopped] = (await freePorts(local)) as [number, number, number]
  const config = readRepositoryFile('deploy/prometheus/alertmanager.yml')
  await start(NAME, config, manager, '--cluster.listen-address=', `--storage.path=${folder}`)
  const alerts = readRepositoryFile('deploy/prometheus/alerts.yml')
  write('alerts.yml', alerts.replaceAll('for: 1m', 'for: 0s'))
  const jobs = readRepositoryFile('deploy/prometheus/prometheus.yml')
    .replaceAll(/weir-\d:8080/g, `127.0.0.1:${stopped}`)
    .replace('alertmanager:9093', `127.0.0.1:${manager}`)
    .replace('evaluation_interval: 15s', 'evaluation_interval: 1s')
  await start('prometheus', jobs, prometheus, `--storage.tsdb.path=${folder}`)
  await vi.waitFor(
    async () => {
      const answer = await fetch(`http://127.0.0.1:${manager}/api/v2/alerts`)
      const arrived = (await answer.json()) as { labels: { alertname: string } }[]
      expect(arrived.map(({ labels }) => labels.alertname)).toContain('WeirNodeDown')
    },
    { timeout: PATIENCE_MS, interval: 250 },
  )
})
