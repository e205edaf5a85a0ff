import type { Logger } from 'pino'
import type { ClusterSettings } from '../base/options/cluster-settings.ts'
import type { RulesSource } from '../control/reload/rules-reloader.ts'
import type { DataListener } from '../protocols/server/auth/listener-access.ts'
import { filesIn } from './life-cycle/data-dir.ts'
import type { NodeOptions } from './node-options.ts'
import type { NodeConfiguration } from './options/node-configuration.ts'
import { CLUSTER_OPTION_NAMES, tlsFilesOf } from './options/option-table.ts'

type OfLifeCycle = DataListener | 'admin' | 'rlsMetrics' | 'dataDir' | 'startWaitMs' | 'drainMs'
type OfLibrary = 'onFailure' | 'deadlineMs' | 'logLevel' | 'registry' | 'beforeJoin'

/** What a node is put together from. The values are valid. Without a file, its content is only in memory. */
export interface NodeSettings
  extends Omit<NodeOptions, OfLifeCycle | OfLibrary | 'rules' | 'log' | 'cluster'> {
  readonly rules: RulesSource
  /** Keeps the usage of slow limits. Its folder must exist, like those of the other files. */
  readonly snapshotFile?: string
  /** Keeps the limits that were set at run time. */
  readonly limitsFile?: string
  readonly timelineFile?: string
  readonly usageFolder?: string
  /** Whether the node is one of several on its machine. Its name then ends in a hyphen and a number. */
  readonly isWorker?: boolean
  /** Default: silent. */
  readonly log?: Logger
  /** False or absent: the node counts alone. */
  readonly cluster?: ClusterSettings | false
}

/** `ofCluster`: what the process adds to the options of the cluster. */
export function settingsOf(options: NodeConfiguration, ofCluster?: ClusterSettings): NodeSettings {
  const { rules, dataDir, peerListen, clusterName } = options
  const { identityFile, ...files } =
    dataDir === null ? { identityFile: undefined } : filesIn(dataDir)
  const tls = tlsFilesOf(options)
  const given = Object.entries(options).filter(([, value]) => value !== null)
  const isOfCluster = ([name]: [string, unknown]) =>
    CLUSTER_OPTION_NAMES.some((one) => one === name)
  return {
    ...Object.fromEntries(given.filter((entry) => !isOfCluster(entry))),
    ...files,
    ...(tls !== undefined && { tls }),
    rules: rules ?? [],
    cluster: peerListen.length > 0 && {
      ...Object.fromEntries(given.filter(isOfCluster)),
      ...ofCluster,
      ...(identityFile !== undefined && { identityFile }),
      name: clusterName,
      listen: peerListen,
    },
  }
}
