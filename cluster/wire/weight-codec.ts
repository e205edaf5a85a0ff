import type { NodeId } from '../../crdt/node-id.ts'
import type { WeightReport } from '../message.ts'
import { isValidWeightTable, type WeightTable } from '../partition/weight-table.ts'
import { type FrameReader, MalformedFrameError } from './frame-reader.ts'
import { NODE_ID_BYTES_MAX, WEIGHT_TABLES_MAX, WEIGHTED_MEMBERS_MAX } from './resource-limits.ts'

/** Encodes and decodes weights by demand for `message-codec.ts`. */

export function encodeWeightReport({ demand, tables }: WeightReport): unknown[] {
  return [demand, tables.flatMap(({ version, digest }) => [version, digest])]
}

export function decodeWeightReport(item: FrameReader): WeightReport {
  const demand = item.uint32()
  const tables = item.tuples(WEIGHT_TABLES_MAX, (id) => ({
    version: id.uint32(),
    digest: id.uint32(),
  }))
  return { demand, tables }
}

export function encodeWeightTable({ version, members, parts }: WeightTable): unknown[] {
  return [version, members, parts]
}

/** Validates the whole table, so that later code can rely on its minimum weight. */
export function decodeWeightTable(item: FrameReader): WeightTable {
  const version = item.uint32()
  const members = item.strings(WEIGHTED_MEMBERS_MAX, NODE_ID_BYTES_MAX) as NodeId[]
  const table = { version, members, parts: item.uint32s(WEIGHTED_MEMBERS_MAX) }
  if (!isValidWeightTable(table)) throw new MalformedFrameError()
  return table
}
