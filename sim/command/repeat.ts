import type { ClusterSetting } from '../scenarios/scenario.ts'

/** The command that repeats one run of a scenario. */
export function scenarioCommand(
  caller: string,
  name: string,
  seed: number,
  { nodes, onPartition }: Partial<ClusterSetting>,
): string {
  const parts = [caller, name, '--seed', seed]
  if (nodes !== undefined) parts.push('--nodes', nodes)
  if (onPartition !== undefined) parts.push('--policy', onPartition)
  return parts.join(' ')
}

/** The size of random experiments. */
export interface SwarmSize {
  readonly nodes?: number
  /** Virtual time of each run. */
  readonly seconds?: number
  readonly regions?: boolean
}

export function swarmCommand(caller: string, seed: number, size: SwarmSize): string {
  const { nodes, seconds, regions } = size
  const parts = [caller, 'swarm', '--seed', seed, '--seeds', 1]
  if (nodes !== undefined) parts.push('--nodes', nodes)
  if (seconds !== undefined) parts.push('--seconds', seconds)
  if (regions) parts.push('--regions')
  return parts.join(' ')
}
