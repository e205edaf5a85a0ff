import type { ExitCode } from '../../base/terminal/exit-code.ts'
import type { Terminal } from '../../base/terminal/terminal.ts'
import { type AdminCommandOptions, requestOrFail } from '../node-client.ts'

/** `weir cluster forget`: removes a member that has left for good. */
export async function forgetMember(
  { node, ...options }: AdminCommandOptions & { readonly node: string },
  terminal: Terminal,
): Promise<ExitCode> {
  const request = { method: 'POST', path: '/api/v1/cluster/forget', body: { node } } as const
  const body = await requestOrFail(options.admin, request, options)
  const { id } = body as { readonly id?: string }
  const member = id === node ? node : `${node} (${id})`
  const message = `${member} is forgotten; the other members know within a second`
  terminal.print(options.output === 'json' ? JSON.stringify(body) : message)
  return 'ok'
}

/** `weir cluster join`: joins members at another address. */
export async function joinCluster(
  { address, ...options }: AdminCommandOptions & { readonly address: string },
  terminal: Terminal,
): Promise<ExitCode> {
  const request = { method: 'POST', path: '/api/v1/cluster/join', body: { address } } as const
  const body = await requestOrFail(options.admin, request, options)
  const message = `the node now looks for members at ${address}, until it restarts; "weir cluster status" shows the members`
  terminal.print(options.output === 'json' ? JSON.stringify(body) : message)
  return 'ok'
}
