/** The largest cluster that is measured on real processes. The simulator accepts more. */
const SUPPORTED_NODES_MAX = 100

/** Adds a warning to the first paragraph of a report whose cluster is larger than Weir supports. */
export function withSizeWarning(lead: string, nodes: number): string {
  if (nodes <= SUPPORTED_NODES_MAX) return lead
  return `${lead} Weir supports up to ${SUPPORTED_NODES_MAX} nodes in a cluster. For a larger fleet, run one node on each machine, or a few separate nodes.`
}
