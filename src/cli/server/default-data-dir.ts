import { createHash } from 'node:crypto'
import { userInfo } from 'node:os'
import { isAbsolute, join } from 'node:path'
import { type ListenAddress, parseListenAddress } from '../../protocols/server/listen-address.ts'
import type { EnvironmentVariables } from '../child-node.ts'

/** A node keeps its folder when it is opened to other machines. */
const USUAL_HOSTS = ['127.0.0.1', '0.0.0.0', '::']

/** What tells the nodes of one machine apart. */
export interface NodePlace {
  readonly listen: readonly string[]
  /** Only if the user has chosen it: the name of a host can change with its network. */
  readonly name?: string | undefined
}

/**
 * The data directory of a node without the option. Null at port 0, because the next start has another port.
 *
 * @throws Error if the user has no home
 */
export function defaultDataDir(
  { listen, name }: NodePlace,
  variables: EnvironmentVariables,
  platform = process.platform,
): string | null {
  const addresses = listen.map(parseListenAddress)
  const address = addresses.find(({ type }) => type === 'tcp') ?? (addresses[0] as ListenAddress)
  if (address.type === 'tcp' && address.port === 0) return null
  const folder = name === undefined ? labelOf(address) : `${name}@${labelOf(address)}`
  return join(stateFolder(variables, platform), 'weir', folder)
}

function labelOf(address: ListenAddress): string {
  if (address.type === 'unix')
    return `unix-${createHash('sha256').update(address.path).digest('hex').slice(0, 12)}`
  const { host, port } = address
  return USUAL_HOSTS.includes(host) ? `${port}` : `${host.replace(/[^\w.-]/g, '_')}-${port}`
}

function stateFolder(variables: EnvironmentVariables, platform: NodeJS.Platform): string {
  const { XDG_STATE_HOME, STATE_DIRECTORY, LOCALAPPDATA, HOME } = variables
  // systemd lists the folders of `StateDirectory=`.
  const chosen = [XDG_STATE_HOME, STATE_DIRECTORY?.split(':')[0], LOCALAPPDATA].find(isUsable)
  if (chosen !== undefined) return chosen
  const home = isUsable(HOME) ? HOME : userInfo().homedir
  return join(home, platform === 'darwin' ? 'Library/Application Support' : '.local/state')
}

/** A relative path would lead elsewhere at the next start. */
function isUsable(path: string | undefined): path is string {
  return path !== undefined && isAbsolute(path)
}
