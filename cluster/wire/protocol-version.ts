/**
 * The version of the protocol between nodes. Nodes of two neighbouring releases form one cluster,
 * so every release also supports the version of the previous one.
 *
 * - 1: release 0.1.0. Only snapshots still have this version.
 * - 2: since release 0.2.0. Nodes ignore additional fields and unknown kinds of messages.
 *
 * The two ends of a link agree on the highest version that both support. A new field, kind,
 * verdict or state needs a new version only if a peer must not receive it without asking for it.
 */
export const PROTOCOL_VERSION = 2

/**
 * The oldest supported version. Broadcasts always have this version, because they also reach nodes
 * that this node does not know yet.
 */
export const OLDEST_PROTOCOL_VERSION = 2

/**
 * The oldest release whose nodes may be members. The protocol version alone does not keep older ones
 * out: releases 0.2.0 to 0.7.0 have version 2, too, but send no objections and know no seats of `overshoot`.
 */
export const OLDEST_MEMBER_RELEASE = '0.8.0'

/**
 * Snapshots always have frames of this version, and every release can read it. An older release can
 * therefore read them after a rollback.
 */
export const SNAPSHOT_PROTOCOL_VERSION = 1

/** From newest to oldest, the order in which a node offers them. */
export const SUPPORTED_PROTOCOL_VERSIONS: readonly number[] = Array.from(
  { length: PROTOCOL_VERSION - OLDEST_PROTOCOL_VERSION + 1 },
  (_, index) => PROTOCOL_VERSION - index,
)
