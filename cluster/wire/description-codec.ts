import type { NodeDescription } from '../message.ts'
import type { FrameReader } from './frame-reader.ts'
import {
  CAPACITY_MAX,
  COPIES_BYTES_MAX,
  COUNTERS_MAX,
  KEY_PLACEMENT_BYTES_MAX,
  REGION_BYTES_MAX,
  RELEASE_BYTES_MAX,
  RULE_NAME_BYTES_MAX,
  RULES_VERSION_BYTES_MAX,
  ZONE_BYTES_MAX,
} from './resource-limits.ts'

export function encodeDescription(description: NodeDescription): unknown[] {
  const { rules, gossipIntervalMs, fanout, zone, isDraining, hasOlderMembers } = description
  const { release, keyPlacement, copies, forgetAfterMs, capacity, region, counters } = description
  // One `nil` stands for absent counters. Absent fields at the end are left out.
  const lists = counters ? [counters.used, counters.idle] : [undefined]
  const { isStarting, hashesSinceMs } = description
  const last = [...lists, zone, isDraining, hasOlderMembers, isStarting, hashesSinceMs]
  while (last.length > 0 && last.at(-1) === undefined) last.pop()
  const later = capacity === undefined ? [] : [capacity, region, ...last]
  const optional = [release, keyPlacement, copies, forgetAfterMs, ...later]
  return [rules, gossipIntervalMs, fanout, ...optional.map((field) => field ?? null)]
}

export function decodeDescription(frame: FrameReader): NodeDescription {
  return {
    rules: frame.string(RULES_VERSION_BYTES_MAX),
    gossipIntervalMs: frame.uint(),
    fanout: frame.uint(),
    release: frame.optional((item) => item.string(RELEASE_BYTES_MAX)),
    keyPlacement: frame.optional((item) => item.string(KEY_PLACEMENT_BYTES_MAX)),
    copies: frame.optional((item) => item.string(COPIES_BYTES_MAX)),
    forgetAfterMs: frame.optional((item) => item.uint()),
    capacity: frame.optional((item) => item.uint(CAPACITY_MAX)),
    region: frame.optional((item) => item.string(REGION_BYTES_MAX)),
    counters: frame.optional((item) => ({ used: names(item), idle: names(item) })),
    zone: frame.optional((item) => item.string(ZONE_BYTES_MAX)),
    isDraining: frame.optional((item) => item.boolean()),
    hasOlderMembers: frame.optional((item) => item.boolean()),
    isStarting: frame.optional((item) => item.boolean()),
    hashesSinceMs: frame.optional((item) => item.uint()),
  }
}

function names(frame: FrameReader): readonly string[] {
  return frame.strings(COUNTERS_MAX, RULE_NAME_BYTES_MAX)
}
