import { freePort } from '../harness/program.ts'
import type { Limit } from '../load/workload.ts'
import type { Competitor, Instance } from './competitor.ts'

export const haproxy: Competitor = {
  name: 'haproxy',
  title: 'HAProxy stick table, peers',
  programs: [{ name: 'haproxy', versionFlag: '-v' }],
  isLinked: true,
  async start(stand, { limit, places }) {
    const mesh = await Promise.all(places.map(freePort))
    const instances: Instance[] = []
    for (const [number, core] of places.entries()) {
      const port = await freePort()
      const file = stand.write(`haproxy-${port}.cfg`, configuration(limit, port, mesh))
      const words = ['haproxy', '-db', '-q', '-L', peerName(number), '-f', file]
      const pid = await stand.listener(core, port, words)
      instances.push({ to: `http://127.0.0.1:${port}`, pid })
    }
    return { instances }
  },
}

function peerName(number: number): string {
  return `n${number + 1}`
}

/**
 * Counts allowed requests only. The usual `http_req_rate` also counts refused ones, so a client that
 * stays above the limit is always refused.
 */
function configuration({ burst }: Limit, port: number, mesh: readonly number[]): string {
  const peers = mesh.map((at, number) => `  peer ${peerName(number)} 127.0.0.1:${at}`)
  return `global
  nbthread 1
  maxconn 2000
defaults
  mode http
  timeout connect 1s
  timeout client 60s
  timeout server 60s
peers mesh
${peers.join('\n')}
backend keys
  stick-table type string len 64 size 1m expire 10s store gpc0_rate(1s) peers mesh
frontend clients
  bind 127.0.0.1:${port}
  http-request track-sc0 url_param(key) table keys
  http-request return status 429 hdr Retry-After 1 if { sc0_gpc0_rate(keys) ge ${burst} }
  http-request sc-inc-gpc0(0)
  http-request return status 204
`
}
