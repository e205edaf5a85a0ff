import type { Json } from './routes.ts'

// Descriptions that only docs/reference/openapi.json has. A node does not need to load them.

/** The sentences about an operation, by its method and path. */
export const OPERATION_TEXTS: Readonly<Record<string, readonly string[]>> = {
  'post /v1/check': [
    'A refusal also has status 200. The body is uncompressed JSON, in UTF-8 or the charset of Content-Type.',
    'With `all`, or several matching rules, the answer has the numbers of the refusal with the longest wait, else of a rule in shadow mode that would have refused, else of the step with the fewest tokens left.',
    'With `all`, `delayMs` is the longest of all steps, and `consistency` the least exact. An invalid step rejects the whole check.',
    'If one of several matching rules refuses, the others return their tokens; until then, other clients may be refused.',
    'With `maxWaitMs` but without Weir-Wait, only a single token bucket gives slots, and a leaky bucket refuses a longer delay.',
    'At most 5,000 checks wait at a node over HTTP; it answers further ones at once.',
    'A caller that closes only its sending side gets its answer. A node that is more than 250 ms behind counts no check whose caller has left, but it always counts refunds, penalties and settlements.',
    'A node that shuts down answers waiting checks with 503 `draining`; they have taken nothing.',
    'If a check has X-Forwarded-For, Forwarded or Via, the response has `Weir-Use-Ids: true`, which asks the client to send Weir-Check-Id.',
    'The log of a refusal names the trace in the header traceparent.',
  ],
  'get /v1/gate': [
    'A body is ignored. Each descriptor can occur once, and with descriptors the path and query can have 16 KiB.',
    'Weir-Timeout-Ms counts as at least 250, because a proxy may pass on the header of a client.',
    'If the wait is longer than a minute, `detail` of a refusal names the limit and the time of its renewal.',
    'The header Weir-Compare has the meaning of the field `compare` of a check, also on the paths for proxies.',
    'In RateLimit-Policy, `w` is absent unless the period is whole seconds. If the burst exceeds the count of the rate, `q` is the burst and `w` its refill time.',
    'In RateLimit, `t` of a refusal is the time until the check can be repeated, for sliding windows and concurrency at the latest.',
    'Names outside ASCII are percent-encoded. Retry-After is at least 1.',
  ],
  'get /v1/forward-auth': [
    'If the X-Forwarded and X-Original headers describe different requests, the rules for both apply, because the client may have added one group.',
    'Of several hosts, the one that the rule names counts, otherwise the first. Headers and cookies are those of this request, in UTF-8.',
    'A forwarded address can have a port, brackets and quotes. For `unknown`, the address of the proxy that says so counts.',
    'A query that comes from the client is refused. Status 401 has a WWW-Authenticate that browsers ignore.',
  ],
  'get /v1/stream': [
    'Send `Connection: Upgrade` and `Upgrade: weir-checks/1`. Both sides then send lines of JSON.',
    'The repository describes them in docs/internals/check-streams.md.',
  ],
  'post /v1/usage': [
    'One invalid key rejects the whole request. `tier` in the answer names the tier that was used.',
    'A tier that does not exist is read as the default tier, and `unknownTier` names it.',
  ],
  'post /v1/refund': [
    '`cost` may exceed the burst. The answer is that of a check with cost 0 afterwards.',
    'For an address, the key of its network changes too, and the answer is for the key with less room.',
  ],
  'post /v1/penalty': [
    '`cost` may exceed the burst. The answer is that of a check with cost 0 afterwards: a refusal while the key owes tokens.',
    'A bucket remembers a debt for about 2.25 times its refill time, and for at least 2 s.',
  ],
  'post /v1/reserve': [
    'The `reservation` has about 80 characters, more for long keys or several steps. It is absent if nothing was taken.',
  ],
  'post /v1/settle': [
    'The answer is that of a check with cost 0, under the present limits of the key in the tier of the reservation. It lists the steps that had taken tokens.',
    'A step that `costs` does not name keeps its reserved cost.',
    'For several steps, a plain `cost` must be 0, unless all reserved the same cost. After a reset of the key, no tokens are returned.',
  ],
  'post /v1/reset': [
    'Without a value for the tier, all tiers are reset. `similarKeys` has up to ten recent keys, and is empty if nodes store only hashes of keys.',
  ],
  'post /api/v1/cluster/join': ['The node keeps the address until it restarts.'],
  'get /api/v1/rate-limits': [
    'A page can be shorter than `limit`. Only limits with the origin `run_time` can be deleted.',
  ],
  'post /api/v1/rate-limits': [
    'A blocked key stays blocked, and gets the limits in `afterwards`. DELETE ends the block.',
    'Status 202: no other member has confirmed the change yet. Limits for an IPv4 address also apply to its /32.',
    'With If-Match, the limits must still have a version that the header lists; a weak tag never matches. With `If-None-Match: *`, no limits may exist. Otherwise the status is 412.',
  ],
  'get /api/v1/rate-limits/{id}': [
    'With If-None-Match, the status is 304 if the version is the same and there is no `problem`.',
  ],
  'put /api/v1/rate-limits/{id}': ['The body needs only `limits`, or is a changed answer to GET.'],
  'post /api/v1/rate-limits/{id}/undo': ['A second undo restores the change.'],
  'post /api/v1/rate-limits/import': [
    'The file can have any size. The answer has JSON lines, and begins while the file is being sent.',
    'A line about a mistake has `line`, `errors` and perhaps `warnings`.',
    'A line about progress has the name of the `import`, and counts `lines`, `stored`, `unchanged`, `invalid` and `unreplicated` (not confirmed by another member). All valid lines up to `lines` are stored.',
    'The last line has `done`, or `error` if the import ended early; `stored` then includes later lines. Send the file again: limits that are already set count as `unchanged`.',
  ],
  'post /api/v1/rate-limits/import/{import}/undo': [
    'Limits that were changed after the import stay. The answer has the form of an import, or status 409 if the history no longer has the former limits.',
  ],
  'post /api/v1/grants': [
    'The status is 201 for a new grant, 200 for a repetition, and 202 if no other member has confirmed it.',
    'A grant is `inactive` while the key has no limit with its period.',
  ],
  'post /api/v1/rollouts': [
    '10 % of the keys get the new limits first. The rollout is `promoted` if they do no harm, `reverted` if they do, or `aborted` by an operator.',
    '`refused` counts only the first refusals of each key.',
  ],
  'get /api/v1/top': ['Without `rule`, it lists up to 20 rules. Nodes have one second to answer.'],
  'get /api/v1/present-limits': [
    'They lack grants and blocks. `limits` is absent if it depends on a tier that is not known: name one of `tiers` in the parameter `tier`.',
    'If the limits of a key end at `expires`, `lasting` has those that follow without an end: one item, one for each possible tier, or none if checks bring them.',
    '`isUnknown` means that the checks of the key bring limits, and its owner cannot name them.',
  ],
  'get /api/v1/usage': [
    '`isTierAssumed` means that the key may have another tier: name it in the parameter `tier`.',
  ],
  'get /api/v1/refusals': [
    'A node lists at most 10 refusals a second. `key` and `key_hash` are absent if the request had no value for the key.',
  ],
  'get /api/v1/comparison': [
    'New rules reset the counts. What a rule in shadow mode would refuse counts as denied. Each node keeps up to 1,000 keys of a rule.',
  ],
  'get /api/v1/debug': [
    '`usage` comes from the owner of the key. `tier` names one of the `possibleTiers`. Fields that an Explanation also has mean the same.',
  ],
}

/** By the name of a schema and the path of a field. */
const FIELD_TEXTS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  Problem: {
    code: 'stable, see errors.md. With invalid_request, `errors` lists up to 32 of `errorCount` errors, each with `in` (body, query, path or header), a JSON `pointer` and `detail`',
  },
  Answer: {
    allowed: 'whether the request may proceed',
    rule: 'empty if no rule applies',
    limit: 'the burst of the limit with the fewest tokens left; 4294967295 if nothing is counted',
    remaining:
      'whole tokens of that limit that can be taken now; in a split, on this side. From the cache it is up to half a second old, and with at_once it may lack the latest checks',
    retryAfterMs:
      '0 if allowed, else the time until all limits allow the same check. With partition_share at most 2 s, because the split may end at any moment',
    resetMs: 'the time until the whole burst is available, if no more tokens are taken',
    reason: 'see http.md',
    decidedBy:
      'owner: the owner of the key; replica: a fallback for it; region: the holder in this region. Or the asked node: at_once within the overshoot of the rule, lease with leased tokens, cache from an earlier answer, local alone',
    consistency:
      'bounded: exact except for the overshoot of the rule; degraded: a fallback decided; partitioned: members that may be alive, or all seeds, are unreachable',
    overshootBound: 'how many tokens above the limit can be admitted at worst; not a measurement',
    weight:
      'the share of the limit for this side of a split, otherwise 1. Under `fair`, only refusals show the share',
    owner: 'the name of the node that owns the key',
    node: 'the name of the node that answers',
    delayMs: 'for a leaky bucket or a slot: how long to wait before the work',
    adapt: 'for an adaptive limit: the percent of `limit` that applies',
    permit:
      'a permit of a concurrency limit was taken: after the work, refund it with `ageMs`, or settle it',
    blockedByPlan:
      'the limit of 0 is not set for the key or its network, and other keys can have other limits',
    used: 'the tokens in use of the limit that `limit` describes',
    usage:
      'each limit of each rule in their order, with limits per region last. Empty if nothing is counted; absent if no node with the counts has answered',
    'usage.limit': 'the burst or count with grants, also while an adaptive limit is lowered',
    'usage.used': 'includes this check if it is allowed; can exceed `limit`',
    steps: 'with `all`: the answer of each step, in their order',
  },
  Explanation: {
    rules: 'every rule that was asked',
    'rules.tiers.assumed':
      'the tier is a guess. If the tiers count together, it is the tier of the last check, or the default. If the usage belongs to no tier yet, it is the tier with the most tokens left',
    'rules.noVerdict.cause': 'what is unknown: tier, limits or application',
    'rules.blockedForMs': 'with cost 0: how long the block of the key lasts',
    'rules.inDebtForMs': 'with cost 0: how long the key owes tokens',
    'rules.change': 'who set these limits at run time, when and why',
    'rules.rollout': 'during a rollout: `canary` says whether this key has the new limits',
    'rules.refusals': 'with cost 0: how often the key was refused in the last minutes',
    'rules.owners': 'the nodes that decide the key, in this order',
    'rules.partition':
      'the policy for splits, and the weight of this side. Under `fair`, it applies only to a key that has run into a limit',
    'rules.limits':
      'the tokens in use after this check, and how many each node has admitted, as far as this node knows',
    'rules.parts':
      'with cost 0: the 256 largest allotments, the shares of the limits that regions or Envoys (`proxy`) hold. Absent if there are none, or the owner does not answer',
    'rules.perRegion': 'all limits are per region: `owners` and `limits` are those of this region',
    'rules.inRegion':
      'the owners and limits of this region, if the rule has limits per region besides others',
    unmatched: 'the rules that do not apply to the request, and why',
  },
  NodeStatus: {
    ready: 'whether the node accepts requests',
    rules: 'the version in use, and why a later one was refused',
    keys: 'the fullest table of keys',
    lagMs: 'the largest recent lag of the event loop',
    clockErrorMs: 'how far the time of the node is behind its wall clock',
    partition: 'how many members are reached, of those that may be alive',
    members: 'the members as this node sees them, with their reports; unknown values are null',
    incompatiblePeers: 'linked nodes that are refused as members',
    isRefused: 'other nodes refuse this one, so it is not ready',
    refusals: 'nodes that refuse this one, or that it refuses',
    joinProblems: 'why the node is alone, and enforces the full limits',
    missing: 'members that have failed, until they return, are unlisted or are forgotten',
    isLarge: 'whether the node uses the protocol of large clusters',
    lostCopies: 'members that ended together, and may have had all copies of some keys',
    startProblem: 'what keeps the node from joining, with a cause of rate_limiter_start_problem',
    restartsAlone:
      'the node has peers, but neither a dataDir nor a seed that leads to another node',
    damagedFiles: 'paths of stored counts and limits that cannot be read as a whole',
    overshootForwards:
      'for each rule with overshoot: its checks in the last one to two minutes, and those that were forwarded, by reason',
    noticeableOvershoots:
      'the rules whose overshoot is above a quarter of a burst with this many nodes, in tokens',
    overloaded: 'requests refused with 503 in the last minute',
    unknownRules: 'rules that the node lacks, and that checks have named in the last 5 minutes',
    nodeProblems: 'what other nodes report about themselves',
    keyrings: 'the cluster keys of each member',
    managedLimits:
      'how many limits were set at run time, whether this node has all, and which have no effect',
  },
  MemberReport: {
    clockOffsetMs: 'how far the clock of the member is ahead',
  },
  KeyInspection: {
    'limits.counts': 'the replicated counts, from which `level` is computed',
    'limits.counts.returned': 'these tokens were given back',
  },
}

interface Schema {
  description?: string
  readonly items?: Schema
  readonly properties?: Readonly<Record<string, Schema>>
}

/** @throws Error if a text describes a field that the schema lacks. */
export function withFieldTexts(schema: Json, name: string): Json {
  const copy = JSON.parse(JSON.stringify(schema))
  for (const [path, text] of Object.entries(FIELD_TEXTS[name] ?? {})) {
    const field = path.split('.').reduce<Schema | undefined>(propertyOf, copy)
    if (field === undefined) throw new Error(`${name} has no field ${path}`)
    field.description = text
  }
  return copy
}

function propertyOf(schema: Schema | undefined, name: string): Schema | undefined {
  return (schema?.items ?? schema)?.properties?.[name]
}
