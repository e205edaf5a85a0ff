import type { MemberState, Settings } from '../../cluster/message.ts'
import type { Adaptation } from '../core/limiter/check.ts'
import type { OnPartition } from '../core/limiter/policy.ts'
import type { RuleForwards } from '../telemetry/metrics/overshoot-metrics.ts'
import type { MissingMember } from '../telemetry/timeline/timeline.ts'
import type { JoinProblem } from './cluster/join-problems.ts'
import type { RefusalReport } from './cluster/refusal-text.ts'
import type { DoctorResult } from './status/doctor-result.ts'

/** A partition or another node's failure never makes a node unready. A node that the others refuse is `joining`. */
export interface Readiness {
  readonly ready: boolean
  /** One word for the state: `joining`, `active`, `leaving`. */
  readonly state: 'joining' | 'active' | 'leaving'
}

export interface ClusterStatus {
  readonly node: string
  readonly id: string
  /** Fingerprint of the members in the ring; equal on nodes that agree. */
  readonly view: number
  readonly members: readonly MemberStatus[]
  /** See `NodeStatus.isRefused`. */
  readonly isRefused?: boolean
}

export interface MemberStatus {
  readonly id: string
  readonly name: string
  readonly state: MemberState
  readonly incarnation: number
  readonly self: boolean
  /** Whether a link to it is open now. */
  readonly linked: boolean
  /** Milliseconds since its last message; 0 for this node itself, null if there was none. */
  readonly heardMsAgo: number | null
  readonly addresses: readonly string[]
  /** The release of Weir that it runs. Null while it is unknown. */
  readonly release?: string | null
  /** The version of the protocol on the link to it. Null without a link. */
  readonly protocolVersion?: number | null
  /** Absent if it has none. */
  readonly region?: string
  /** Absent if it has none. */
  readonly zone?: string
  /** How many times the usual number of keys it asks for. Absent: 1. */
  readonly capacity?: number
}

/** The health of a node and of its cluster. `weir doctor` evaluates it. */
export interface NodeStatus extends Readiness {
  readonly node: string
  readonly id: string
  readonly rules: {
    readonly version: string
    /** Why the last reload was refused; null if it was not. */
    readonly refused: string | null
  }
  /** The fullest table. A key has one row for each node that has admitted tokens of it. */
  readonly keys: { readonly rule: string; readonly rows: number; readonly rowsMax: number } | null
  /** Maximum event loop lag during the last ten to twenty seconds. */
  readonly lagMs: number
  /**
   * How far the time of this node is behind its wall clock; negative if it is ahead. It is corrected
   * gradually.
   */
  readonly clockErrorMs?: number
  /** `members`: those that may be alive. `reached`: those of them that this node can reach. */
  readonly partition: { readonly reached: number; readonly members: number }
  readonly view: number
  /** Null for a single node without a cluster. */
  readonly settings: Settings | null
  readonly members: readonly MemberReport[]
  /**
   * Linked nodes that are no members, because they place keys on other nodes than this one does.
   */
  readonly incompatiblePeers?: readonly { readonly id: string; readonly release: string | null }[]
  /** True if the other nodes refuse this one, so that it is not ready. Otherwise absent. */
  readonly isRefused?: boolean
  /** Nodes that refuse this one, or that it refuses. Absent if there are none. */
  readonly refusals?: readonly RefusalReport[]
  /** Why the node has found no other member since its start. Empty if it has found one. */
  readonly joinProblems?: readonly JoinProblem[]
  /** What keeps this node from joining, or would keep a new one with the same files. Absent: nothing. */
  readonly startProblem?: { readonly cause: string; readonly detail: string } | undefined
  /** Requests of the last minute that were refused with 503 because of overload. */
  readonly overloaded?: number
  /** Rules that this node lacks, and that checks have named in the last five minutes. */
  readonly unknownRules?: readonly string[]
  /** Members that have failed, until they return or an operator forgets them. */
  readonly missing?: readonly MissingMember[]
  /** Whether the node uses the protocol of large clusters. */
  readonly isLarge: boolean
  /** Members that may have taken all copies of some keys with them. Absent: none. */
  readonly lostCopies?: readonly string[]
  /**
   * True if the node has peers, but neither a data directory nor a seed that leads to another node.
   * Otherwise absent. Only the admin listener has it.
   */
  readonly restartsAlone?: boolean
  /** Paths of stored counts and limits that cannot be read as a whole. Absent: none. Only the admin listener has it. */
  readonly damagedFiles?: readonly string[]
  /** For each rule with `overshoot`, in the last one to two minutes. Absent if there is none. */
  readonly overshootForwards?: readonly RuleForwards[]
  /** The rules whose bound is above a quarter of a burst in this cluster. Absent if there are none. */
  readonly noticeableOvershoots?: readonly NoticeableOvershoot[]
  /** The names of the rules whose keys regions should divide. Absent if there are none. */
  readonly leasedRules?: readonly string[]
  /** The rules with `adapt`; only the admin listener has them. */
  readonly adaptiveLimits?: readonly (Adaptation & { readonly rule: string })[]
  /** The keys of the nodes that have reported them, with this one; only the admin listener has it. */
  readonly keyrings?: readonly (KeyringStatus & { readonly id: string })[]
  /** What other nodes report about themselves; only the admin listener has it. */
  readonly nodeProblems?: readonly (DoctorResult & { readonly node: string })[]
  /**
   * The limits that were set at run time. `complete`: false if the node became ready before it had
   * received all of them from its peers, and still lacks some. `withoutEffect`: those that do not
   * fit the rules file, and why; only the admin listener has it.
   */
  readonly managedLimits: {
    readonly count: number
    readonly complete: boolean
    readonly withoutEffect?: readonly string[]
  }
}

/** A rule whose bound is above a quarter of a burst. */
export interface NoticeableOvershoot {
  readonly rule: string
  /** Of the tiers with such a bound, the one with the smallest burst. Absent without tiers. */
  readonly tier?: string
  readonly nodes: number
  /** In tokens, like `burst` and `cost`. */
  readonly bound: number
  readonly burst: number
  readonly cost: number
}

/** The keys of the cluster that a node has. */
export interface KeyringStatus {
  /** Their ids, beginning with the primary key. */
  readonly keys: readonly string[]
  /** Why the node has not applied its present secret file. Absent if it has. */
  readonly refused?: string
}

/** A member and the data it has sent about itself. Null: it has not sent them yet. */
export interface MemberReport extends MemberStatus {
  readonly view: number | null
  /** How far its clock is ahead of this node's, minus the shortest network delay. */
  readonly clockOffsetMs: number | null
  readonly settings: Settings | null
}

/** The replicated counts of one key as this node holds them. */
export interface KeyInspection {
  readonly rule: string
  readonly key: string
  /** The tier whose limits apply, if they are not the rule's own. */
  readonly tier?: string
  /** The key of the override whose limits apply. */
  readonly override?: string
  /** When the override ends, in UTC. */
  readonly expires?: string
  /** Whether every check is refused. */
  readonly blocked?: true
  /** Whether the rule refuses no check. */
  readonly shadow?: true
  /** Present while the limits of the rule or tier change for some keys first. */
  readonly rollout?: RolloutOfKey
  /** The key's 64-bit hash in hex. Nodes exchange this hash and not the key. */
  readonly hash: string
  /** Node names in preference order, the owner first. Empty if the key is not counted. */
  readonly owners: readonly string[]
  /** Absent if the key is not counted. */
  readonly partition?: PartitionInspection
  readonly limits: readonly LimitInspection[]
  /** Whether each region counts by itself. Then `owners` and `limits` are those of this region. */
  readonly perRegion?: true
  /** The limits per region that apply besides `limits`, and who decides them in this region. */
  readonly inRegion?: {
    readonly owners: readonly string[]
    readonly limits: readonly LimitInspection[]
  }
}

/** What a rollout means for a key. */
export interface RolloutOfKey {
  readonly id: string
  /** Whether the key has the new limits already. */
  readonly canary: boolean
}

/** The share of a key's limits that this node's side of a network split may admit. */
export interface PartitionInspection {
  readonly policy: OnPartition
  /**
   * Fraction of the limits that this node may admit now. It is 1 while there is no partition. Under
   * `fair`, it applies only after the key has run into a limit.
   */
  readonly weight: number
}

export interface LimitInspection {
  readonly limit: string
  readonly sliceMs: number
  /** Tokens in use, rounded up. Exact if this node decides the key, else computed from `counts`. */
  readonly level: number
  /** Whether this node decides the key now and has its exact bucket. */
  readonly acting: boolean
  /** Sorted counts that have not expired. `node` is the name of the node that admitted the tokens. */
  readonly counts: readonly {
    readonly slice: number
    readonly node: string
    readonly incarnation: number
    readonly tokens: number
    /** Whether these tokens were given back. */
    readonly returned?: boolean
  }[]
}
