import { CommandError, type ExitCode } from '../../base/terminal/exit-code.ts'
import { renderTable } from '../../base/terminal/table.ts'
import type { Terminal } from '../../base/terminal/terminal.ts'
import { isHealthy, runDoctorChecks } from '../../insight/health/doctor-checks.ts'
import { GATEWAY_PORT_HEADER } from '../../protocols/server/gateway-port.ts'
import type { NodeStatus } from '../../runtime/node-api.ts'
import type { DoctorResult } from '../../runtime/status/doctor-result.ts'
import { isObject } from '../../sdk/client/answer.ts'
import {
  type AccessOptions,
  type AdminCommandOptions,
  requestOrFail,
  sendRequest,
} from '../node-client.ts'

interface DoctorOptions extends AdminCommandOptions {
  readonly ready?: boolean
  readonly started?: boolean
}

/** `weir doctor`: checks the health of a node and its cluster, and says how to fix problems. */
export async function doctor(
  { admin, output, ready = false, started = false, ...access }: DoctorOptions,
  terminal: Terminal,
): Promise<ExitCode> {
  const probe = ready ? probeReadiness : started ? probeStart : undefined
  const { results, exit } = await runChecks(admin, access, probe)
  const lines =
    output === 'json' ? [JSON.stringify(results)] : renderResults(results, exit, terminal)
  for (const line of lines) terminal.print(terminal.coloured(line))
  return exit
}

async function runChecks(
  admin: string,
  access: AccessOptions,
  probe: typeof probeStart | undefined,
): Promise<{ readonly results: readonly DoctorResult[]; readonly exit: ExitCode }> {
  const reachable = reachableResult(admin)
  try {
    if (probe !== undefined) {
      const probed = await probe(admin, { ...access, tokenFile: undefined })
      return { results: [reachable, probed], exit: probed.result === 'pass' ? 'ok' : 'unwell' }
    }
    const status = await fetchNodeStatus(admin, access)
    const results = [reachable, ...runDoctorChecks(status)]
    return { results, exit: isHealthy(status) ? 'ok' : 'unwell' }
  } catch (error) {
    if (!(error instanceof CommandError)) throw error
    const { code, detail } = isObject(error.cause) ? error.cause : {}
    if (code === 'not_started')
      return { results: [reachable, notStartedResult(`${detail}`)], exit: 'unwell' }
    if (error.exit !== 'unreachable') throw error
    return { results: [unreachableResult(error.message)], exit: error.exit }
  }
}

/** Asks like a load balancer: no token is needed, and the other nodes do not matter. */
async function probeReadiness(admin: string, access: AccessOptions): Promise<DoctorResult> {
  const ask = async (path: string) => ({
    ...(await sendRequest(admin, { method: 'GET', path }, access)),
    path,
  })
  const first = await ask('/readyz')
  // The health check of the image also runs for `weir ratelimit`.
  const isForGateways = GATEWAY_PORT_HEADER in first.headers
  const { status, path } = isForGateways ? await ask('/healthcheck') : first
  if (status === 200) return { check: 'ready', result: 'pass', detail: 'it accepts requests' }
  const mend = 'wait until it has started and joined; its log says what is missing'
  return { check: 'ready', result: 'fail', detail: `${path} answered ${status}`, mend }
}

/** Works also if the node's token file or certificate is missing. Without a certificate, it answers without TLS. */
async function probeStart(admin: string, access: AccessOptions): Promise<DoctorResult> {
  const request = { method: 'GET', path: '/startupz' } as const
  const { status } = await sendRequest(admin, request, access).catch((error) => {
    if (!admin.startsWith('https:')) throw error
    return sendRequest(admin.replace('https:', 'http:'), request)
  })
  if (status === 200) return { check: 'start', result: 'pass', detail: 'applications may start' }
  const mend = 'wait until the node is ready, or its --start-wait-ms are over'
  return { check: 'start', result: 'fail', detail: `/startupz answered ${status}`, mend }
}

function notStartedResult(detail: string): DoctorResult {
  const mend =
    'correct this; until then, the node limits nothing. It starts by itself when its files are corrected'
  return { check: 'start', result: 'fail', detail, mend }
}

export async function fetchNodeStatus(admin: string, access: AccessOptions): Promise<NodeStatus> {
  const body = await requestOrFail(admin, { method: 'GET', path: '/api/v1/status' }, access)
  if (typeof body === 'object' && body !== null && 'partition' in body) return body as NodeStatus
  throw new CommandError(`${admin} is not the admin address of a Weir node: check --admin`, {
    exit: 'rejected',
  })
}

function reachableResult(admin: string): DoctorResult {
  return { check: 'reachable', result: 'pass', detail: `a node answers at ${admin}` }
}

function unreachableResult(detail: string): DoctorResult {
  const mend = 'start the node, or name its admin address with --admin'
  return { check: 'reachable', result: 'fail', detail, mend }
}

function renderResults(
  results: readonly DoctorResult[],
  exit: ExitCode,
  terminal: Pick<Terminal, 'bold' | 'columns'>,
): string[] {
  const rows = results.map(({ check, result, detail }) => [result.toUpperCase(), check, detail])
  const mends = results.flatMap(({ check, mend }) => (mend ? [`${check}: ${mend}`] : []))
  return [
    ...renderTable(['RESULT', 'CHECK', 'DETAIL'], rows, terminal),
    '',
    ...mends,
    ...(exit === 'ok' ? ['all is well'] : []),
  ]
}
