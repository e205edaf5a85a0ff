import type { NodeOptions } from './node-options.ts'

/** What a node is put together from. */
export type NodeSettings = NodeOptions
