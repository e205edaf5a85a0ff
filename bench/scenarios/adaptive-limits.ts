import { Agent, createServer, get, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout as after } from 'node:timers/promises'
import { ToyService } from '../../sim/engine/workload/toy-service.ts'
import { createClient } from '../../src/sdk/client/index.ts'
import { rateLimit } from '../../src/sdk/middleware/express.ts'
import { RealCluster } from '../../test/support/processes/real-cluster.ts'
import {
  type Benchmark,
  countText,
  createFigure,
  numberText,
  type Results,
  type Row,
} from '../results/row.ts'

// Toy services behind the middleware and three real nodes, all at the same time. Each has its own
// rule: the written limit alone, with `adapt`, or set by hand to what the service serves in its trouble.

const LIMIT_PER_S = 72
const BURST = 8
const NORMAL = { demand: 60, perS: 66, workMs: 50 }
const SITUATIONS = {
  'slow database': { ...NORMAL, perS: 44, workMs: 150 },
  'half of the instances gone': { ...NORMAL, perS: 33 },
  'noisy neighbour': { ...NORMAL, perS: 50 },
  'twice the load': { ...NORMAL, demand: 120 },
  'normal day': NORMAL,
}
const WANTED_MS = 500
const [BEFORE_MS, TROUBLE_MS, AFTER_MS] = [8_000, 120_000, 40_000]
/** Clients give up after this time, so the queue of a service ends there. */
const PATIENCE_MS = 5_000
const TURN_MS = 10

interface Outcome {
  /** Since the trouble began. */
  readonly sentMs: number
  readonly latencyMs: number
  readonly status: number
}

interface Run {
  readonly situation: keyof typeof SITUATIONS
  readonly variant: string
  readonly rule: object
  readonly service: ToyService
  readonly outcomes: Outcome[]
  due: number
}

function runsOf(situation: keyof typeof SITUATIONS): Run[] {
  const limitOf = (perS: number) => ({ limits: [{ rate: `${Math.floor(perS)}/s`, burst: BURST }] })
  const { perS } = SITUATIONS[situation]
  const adapt = { down_to: '25%', when: { latency_p95: `${WANTED_MS}ms`, errors: '5%' } }
  const variants = {
    'limit alone': limitOf(LIMIT_PER_S),
    adapt: { ...limitOf(LIMIT_PER_S), adapt },
    ...(situation !== 'normal day' && { 'by hand': limitOf(perS) }),
  }
  return Object.entries(variants).map(([variant, rule]) => {
    const service = new ToyService(NORMAL.perS, NORMAL.workMs)
    return { situation, variant, rule, service, outcomes: [], due: 0 }
  })
}

/** Serves `/0` by the first run, and so on. Requests take turns among the nodes. */
async function serve(runs: readonly Run[], cluster: RealCluster) {
  const clients = cluster.nodes.map(({ url }) => createClient({ url, onFailure: 'closed' }))
  const limits = runs.map((_, at) => {
    return clients.map((client) => rateLimit({ client, rule: `run-${at}`, key: () => 'shop' }))
  })
  let turn = 0
  const server = createServer((request: IncomingMessage, response: ServerResponse) => {
    const at = Number(request.url?.slice(1))
    limits[at]?.[Math.floor(turn++ / 7) % clients.length]?.(request, response, () => {
      const { service } = runs[at] as Run
      const isFull = service.queueMs(performance.now()) > PATIENCE_MS
      response.statusCode = isFull ? 504 : 200
      setTimeout(() => response.end(), isFull ? PATIENCE_MS : service.take(performance.now()))
    })
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const close = async () => {
    await Promise.all(clients.map((client) => client.close()))
    server.close().closeAllConnections()
  }
  return { port: (server.address() as AddressInfo).port, close }
}

async function sendLoad(runs: readonly Run[], port: number): Promise<void> {
  const troubleMs = performance.now() + BEFORE_MS
  const agent = new Agent({ keepAlive: true })
  const send = ({ outcomes }: Run, at: number) => {
    const startMs = performance.now()
    const record = (status = 0) => {
      outcomes.push({ sentMs: startMs - troubleMs, latencyMs: performance.now() - startMs, status })
    }
    const target = { agent, host: '127.0.0.1', port, path: `/${at}` }
    get(target, (response) => record(response.resume().statusCode)).on('error', () => record())
  }
  for (let lastMs = -BEFORE_MS; lastMs < TROUBLE_MS + AFTER_MS; await after(TURN_MS)) {
    const nowMs = performance.now() - troubleMs
    for (const [at, run] of runs.entries()) {
      const { demand, ...service } =
        nowMs >= 0 && nowMs < TROUBLE_MS ? SITUATIONS[run.situation] : NORMAL
      Object.assign(run.service, service)
      // After a stall of the machine, delayed requests are not sent at once.
      run.due += (Math.min(5 * TURN_MS, nowMs - lastMs) * demand) / 1_000
      for (; run.due >= 1; run.due--) send(run, at)
    }
    lastMs = nowMs
  }
  await after(PATIENCE_MS + 1_000)
}

const isUseful = ({ status, latencyMs }: Outcome) => status === 200 && latencyMs <= WANTED_MS

function figuresOf({ outcomes }: Run) {
  const during = outcomes.filter(({ sentMs }) => sentMs >= 0 && sentMs < TROUBLE_MS)
  const admitted = during.filter(({ status }) => status !== 429)
  const answered = admitted.filter(
    (one) => one.status === 200 && one.sentMs + one.latencyMs < TROUBLE_MS,
  )
  const latencies = admitted.map(({ latencyMs }) => latencyMs).sort((a, b) => a - b)
  const lastBadMs = outcomes.reduce(
    (last, one) => (isUseful(one) ? last : Math.max(last, one.sentMs)),
    0,
  )
  return {
    answered: (1_000 * answered.length) / TROUBLE_MS,
    useful: (1_000 * during.filter(isUseful).length) / TROUBLE_MS,
    p95Ms: latencies[Math.floor(0.95 * latencies.length)] ?? 0,
    refusals: during.length - admitted.length,
    recoveryS: Math.max(0, lastBadMs - TROUBLE_MS) / 1_000,
  }
}

const NAMES = Object.keys(SITUATIONS) as Run['situation'][]

function rowOf(situation: string): Row {
  return {
    name: `adaptive-${situation.replaceAll(' ', '-')}`,
    measures: `answers within ${WANTED_MS} ms with adapt ÷ those with the best fixed limit`,
    unit: '×',
    target: { atLeast: 0.9 },
  }
}

const REFUSALS: Row = {
  name: 'adaptive-refusals',
  measures: 'refusals that adapt adds on a normal day ÷ the burst',
  unit: '×',
  // A stall of one node delays a few requests of one rule, which then arrive together.
  target: { atMost: 1 },
}

export const adaptiveLimits: Benchmark = {
  name: 'adaptive',
  rows: [...NAMES.map(rowOf), REFUSALS],
  async measure() {
    const runs = NAMES.flatMap(runsOf)
    const rules = runs.map(({ rule }, at) => ({ name: `run-${at}`, ...rule }))
    const cluster = await RealCluster.start(3, JSON.stringify({ version: 1, rules }))
    try {
      const { port, close } = await serve(runs, cluster)
      await sendLoad(runs, port).finally(close)
    } finally {
      await cluster.stop()
    }
    return resultsOf(runs)
  },
}

function resultsOf(runs: readonly Run[]): Results {
  const results: Results = {}
  for (const run of runs.filter(({ variant }) => variant === 'adapt')) {
    const variants = runs.filter(({ situation }) => situation === run.situation)
    const fixed = variants.filter((other) => other !== run).map(figuresOf)
    const { useful, refusals } = figuresOf(run)
    const best = Math.max(...fixed.map((one) => one.useful))
    results[rowOf(run.situation).name] = createFigure(
      [useful / best],
      variants.map(noteOf).join('; '),
    )
    if (run.situation !== 'normal day') continue
    const usual = fixed[0]?.refusals ?? 0
    results[REFUSALS.name] = createFigure(
      [(refusals - usual) / BURST],
      `${refusals} with adapt, ${usual} without`,
    )
  }
  return results
}

function noteOf(run: Run): string {
  const { answered, useful, p95Ms, refusals, recoveryS } = figuresOf(run)
  const recovery =
    recoveryS > AFTER_MS / 1_000 - 1 ? 'never normal' : `normal after ${countText(recoveryS)} s`
  const rates = `${numberText(useful)} of ${numberText(answered)} answers/s in time`
  return `${run.variant}: ${rates}, p95 ${countText(p95Ms)} ms, ${refusals} refusals, ${recovery}`
}
