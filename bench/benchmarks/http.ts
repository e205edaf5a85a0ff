import { KEEP_ALIVE_MS } from '../../src/protocols/server/resource-limits.ts'
import { postJson } from '../harness/cluster.ts'
import { LoadGenerator, type LoadMeasurement, speedRatio } from '../load/load-generator.ts'
import { keyText, type Route, RULE } from '../load/workload.ts'
import type { CannedAnswer } from '../processes/bare-http.ts'
import { interleave } from '../results/interleave.ts'
import type { Benchmark, Row } from '../results/row.ts'

const GATE: Row = {
  name: 'http-gate',
  measures: 'GET /v1/gate, own key / bare node:http GET that answers the same bytes',
  unit: '×',
  target: { atLeast: 0.8 },
}
const CHECK: Row = {
  name: 'http-check',
  measures: 'POST /v1/check, own key / bare node:http POST that parses JSON, same bytes',
  unit: '×',
  target: { atLeast: 0.75 },
}
const UNIX: Row = {
  name: 'http-unix',
  measures: 'POST /v1/check over a Unix socket / over TCP',
  unit: '×',
  target: { atLeast: 1.2 },
}

/** What the HTTP door costs above Node's own HTTP server. */
export const http: Benchmark = {
  name: 'http',
  rows: [GATE, CHECK, UNIX],
  async measure(stand, scale) {
    const socket = `unix:${stand.folder}/http.sock`
    const { url, pid } = await stand.singleNode([], `127.0.0.1:0,${socket}`)
    const generator = new LoadGenerator(stand)
    const bareTurn = async (route: Route, response: Response) => {
      const server = stand.worker<CannedAnswer, string>('bare-http', 'server')
      return generator.turn(await server.ask(await answerOf(response)), route, [server.pid])
    }
    const key = keyText(0)
    const { bareGet, gate, barePost, check, unix } = await interleave(scale, {
      bareGet: await bareTurn('gate', await fetch(`${url}/v1/gate?rule=${RULE}&key=${key}`)),
      gate: generator.turn(url, 'gate', [pid]),
      barePost: await bareTurn('check', await postJson(`${url}/v1/check`, { rule: RULE, key })),
      check: generator.turn(url, 'check', [pid]),
      unix: generator.turn(socket, 'check', [pid]),
    })
    assertSameBytes(gate, bareGet)
    assertSameBytes(check, barePost)
    return {
      [GATE.name]: speedRatio({ gate, bare: bareGet }, 'gate', 'bare'),
      [CHECK.name]: speedRatio({ check, bare: barePost }, 'check', 'bare'),
      [UNIX.name]: speedRatio({ 'Unix socket': unix, TCP: check }, 'Unix socket', 'TCP'),
    }
  },
}

/** Headers that every Node server makes by itself. */
const OWN_HEADERS = ['connection', 'date', 'keep-alive']

async function answerOf(response: Response): Promise<CannedAnswer> {
  const headers = [...response.headers].filter(([name]) => !OWN_HEADERS.includes(name))
  return {
    status: response.status,
    headers: Object.fromEntries(headers),
    body: await response.text(),
    keepAliveMs: KEEP_ALIVE_MS,
  }
}

/** Numbers in an answer may have a digit more or less. */
const DIGITS = 8

/** @throws Error when contenders do not say the same. */
export function assertSameBytes(
  of: readonly LoadMeasurement[],
  to: readonly LoadMeasurement[],
): void {
  const [one, other] = [of[0]?.answerBytes ?? 0, to[0]?.answerBytes ?? 0]
  if (Math.abs(one - other) <= DIGITS) return
  throw new Error(`answers of ${one} and ${other} bytes are compared: they are to be the same`)
}
