import { afterAll, beforeAll, expect, test } from 'vitest'
import { findProgram } from '../../../bench/harness/program.ts'
import { FaultProxy } from '../../chaos/fault-proxy.ts'
import { freePorts } from '../../chaos/free-ports.ts'
import { readRepositoryFile } from '../../deploy/read-file.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { RealCluster } from '../../support/processes/real-cluster.ts'
import { endNode } from '../../support/processes/real-node.ts'
import { dashboardQuery, Prometheus } from '../../support/telemetry/prometheus.ts'

// What an operator sees of three real nodes: the alerts that fire, and the top tiles of the dashboard.
// The situations follow each other. `alerts.nightly.test.ts` gives each alert a fault of its own.

const RULES = `version: 1
rules:
  - { name: wide, limits: [{ rate: 1000/s }] }
  - { name: narrow, limits: [{ rate: 6/d }] }
`
const NAMES = ['n1', 'n2', 'n3']
const KEYS = Array.from({ length: 19 }, (_, index) => `key-${index}`)
const PATIENTLY = { timeout: 60_000, interval: 500 }

interface Panel {
  readonly gridPos: { readonly y: number }
  readonly title: string
  readonly panels?: readonly Panel[]
  readonly targets?: readonly { readonly expr: string; readonly instant?: boolean }[]
  readonly fieldConfig?: {
    readonly defaults: {
      readonly noValue?: string
      readonly mappings?: readonly { readonly options: Record<string, { text?: string }> }[]
    }
  }
}

const dashboard = JSON.parse(readRepositoryFile('deploy/grafana/dashboards/weir.json'))
const panels = (dashboard.panels as Panel[])
  .flatMap((panel) => [panel, ...(panel.panels ?? [])])
  .filter(({ targets }) => targets !== undefined)

const found = findProgram('prometheus', '--version')
const cluster = new RealCluster()
let network: FaultProxy
let prometheus: Prometheus
let traffic: NodeJS.Timeout | undefined

beforeAll(async () => {
  if (found !== true) return
  await cluster.prepare(RULES)
  const ports = await freePorts(2 * NAMES.length)
  const places = new Map(
    NAMES.map((name) => [name, { front: ports.pop() ?? 0, behind: ports.pop() ?? 0 }]),
  )
  network = new FaultProxy(
    places,
    (name) => cluster.live.find((node) => node.name === name)?.process.pid,
  )
  const seeds = [`127.0.0.1:${places.get('n1')?.front}`]
  for (const [name, { front, behind }] of places) {
    const flags = ['--peer-listen', `127.0.0.1:${behind}`, '--advertise', `127.0.0.1:${front}`]
    await cluster.launch(name, name === 'n1' ? [] : seeds, flags)
    await network.open(name)
  }
  await cluster.settled(NAMES.length)
  traffic = setInterval(sendChecks, 250)
  const alerts = readRepositoryFile('deploy/prometheus/alerts.yml')
  const durations = { '1m': '2s', '3m': '3s', '5m': '3s', '10m': '3s' }
  prometheus = await Prometheus.start(cluster.folder, cluster.nodes, alerts, durations)
}, 120_000)

afterAll(async () => {
  clearInterval(traffic)
  await prometheus?.stop()
  await cluster.stop()
  network?.end()
})

/** One check in twenty is refused. */
function sendChecks(): void {
  for (const { url } of cluster.live) {
    for (const body of [
      { rule: 'wide', keys: KEYS },
      { rule: 'narrow', key: 'a' },
    ]) {
      // A node may end meanwhile.
      fetchJson(`${url}/v1/check`, body).catch(() => undefined)
    }
  }
}

/** The values of a panel, with the variables of Grafana for "All". */
async function valuesOf({ targets = [] }: Panel, rateInterval: string): Promise<number[]> {
  const queries = targets.map(({ expr }) => dashboardQuery(expr, rateInterval))
  return (await Promise.all(queries.map((query) => prometheus.query(query)))).flat()
}

async function observe(rateInterval = '3s') {
  const tiles = panels
    .filter(({ gridPos }) => gridPos.y === 0)
    .map(async (panel) => {
      // Otherwise Grafana shows the last value of the past.
      expect(panel.targets?.[0]?.instant).toBe(true)
      const [value] = await valuesOf(panel, rateInterval)
      const { noValue, mappings } = panel.fieldConfig?.defaults ?? {}
      const shown = value === undefined ? noValue : (mappings?.[0]?.options[value]?.text ?? value)
      return [panel.title, shown]
    })
  // The latency depends on the load of this machine.
  const alerts = [...(await prometheus.firing())].filter((name) => name !== 'WeirLatencyHigh')
  return { alerts: alerts.sort(), ...Object.fromEntries(await Promise.all(tiles)) }
}

async function kill(name: string): Promise<void> {
  network.close(name)
  await endNode(cluster.named(name), 'SIGKILL')
}

/** Each node gets 80 checks a second. */
function checksOf(nodes: number) {
  return expect.toSatisfy((rate: number) => Math.abs(rate - 80 * nodes) < 25)
}

const WELL = {
  alerts: [],
  'Nodes down': 0,
  Network: 'whole',
  'Inexact answers': 0,
  Refusals: expect.closeTo(0.05, 1),
  'Answered with 503': 0,
  Checks: checksOf(3),
}
const DOWN = {
  'Nodes down': 3,
  Network: 'down',
  'Inexact answers': 'no checks',
  Refusals: 'no checks',
  'Answered with 503': 'no node answers',
  Checks: 'no node answers',
}

/** `rateInterval`: a long one reaches back to the time when nodes still answered. */
function situation(name: string, cause: () => unknown, expected: object, rateInterval?: string) {
  test(name, { timeout: 2 * PATIENTLY.timeout }, async ({ skip }) => {
    if (found !== true) return skip(found)
    await cause()
    await expect.poll(() => observe(rateInterval), PATIENTLY).toEqual(expected)
    console.log(`${name}: ${JSON.stringify(await observe(rateInterval))}`)
  })
}

situation('all is well', () => undefined, WELL)

test('panels without data name the feature that is not in use', async ({ skip }) => {
  if (found !== true) return skip(found)
  const texts: Record<string, string | undefined> = {}
  for (const panel of panels) {
    const isEmpty = (await valuesOf(panel, '1m')).length === 0
    if (isEmpty) texts[panel.title] = panel.fieldConfig?.defaults.noValue
  }
  expect(texts.Rollouts).toContain('weir rollout start')
  const isWrong = (text?: string) => text === undefined || /has answered|No checks in/.test(text)
  expect(Object.entries(texts).filter(([, text]) => isWrong(text))).toEqual([])
})

situation('a split', () => network.separate(['n1', 'n2'], ['n3']), {
  ...WELL,
  alerts: ['WeirFallbacks', 'WeirNodeIsolated', 'WeirSplit'],
  Network: 'split',
  'Inexact answers': expect.closeTo(1, 1),
})

situation('the split has ended', () => network.mend(), WELL)

situation('one node is dead', () => kill('n3'), {
  ...WELL,
  alerts: ['WeirNodeDown'],
  'Nodes down': 1,
  Checks: checksOf(2),
})

situation(
  'two of three targets are gone',
  async () => {
    await kill('n2')
    prometheus.setTargets([cluster.named('n1')])
  },
  { ...WELL, alerts: ['WeirNodesMissing'], 'Nodes down': 2, Checks: checksOf(1) },
)

situation(
  'all nodes are dead',
  async () => {
    await kill('n1')
    prometheus.setTargets(cluster.nodes)
  },
  { ...DOWN, alerts: ['WeirClusterDown', 'WeirNodeDown'] },
  '5m',
)

situation(
  'all targets are gone',
  () => prometheus.setTargets([]),
  { ...DOWN, alerts: ['WeirClusterDown'] },
  '5m',
)
