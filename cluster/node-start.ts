/** How far the start of a node is. Nodes that still start do not refuse a node that has one of these. */
export interface NodeStart {
  /** Whether the node has ever passed its probes. Also a node with another key learns that. */
  isOver: boolean
  hasStartedPeer: boolean
}
