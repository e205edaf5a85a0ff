import { relayMs } from '../../../cluster/timing.ts'
import type { MemberReport, NodeStatus } from '../../runtime/node-api.ts'
import type { DoctorResult } from '../../runtime/status/doctor-result.ts'
import type { MissingMember } from '../../telemetry/timeline/timeline.ts'
import { conditionOf, isSafeToForget, seesSplit } from '../overview/member-condition.ts'
import { checkKeyring } from './keyring-check.ts'
import { checkOvershoot } from './overshoot-check.ts'
import { checkCapacities, checkRegions, namesOf } from './region-checks.ts'

/**
 * Health checks of a node and its cluster. Each is a function of the status that the node reports.
 */

/** What to do about conditions that also have an alert in `deploy/prometheus/alerts.yml`. */
export const ADVICE = {
  deadMember: 'restart it or fix its network; if it has left for good, use "weir cluster forget"',
  split:
    'fix the network. Use "weir cluster forget" only for a machine that is gone for good: if the member still runs, both sides would use its share',
  refusedRules:
    'fix the file; "weir rules check" shows the errors. Until then the previous rules apply',
  differentRules: 'give all nodes the same rules file; "weir rules diff" shows the differences',
  clocks: 'synchronise the clocks (NTP), then restart the nodes whose clock was ahead',
  keys: 'raise --keys-max: a full table evicts keys, which then start with a full burst again',
  damagedFiles:
    'check the disk, and restore a backup if counts or limits are missing. Then delete these files',
  eventLoop: 'give the node more CPU time: peers route around a slow node, and then suspect it',
} as const

const UNREACHABLE_ADVICE = 'check whether it runs: if so, fix the network; if not, restart it'

type DoctorCheck = (status: NodeStatus) => Omit<DoctorResult, 'check'>

/**
 * A member that missed three frames is suspected. With default settings there are two frames per
 * second.
 */
const UNHEARD_FRAMES_MAX = 3
const HEARD_MS_MAX = 1_500
/**
 * When the owner of a key changes, clock offsets can cost 2 · offset · rate tokens; see
 * docs/internals/proofs.md.
 */
const CLOCK_OFFSET_MS_WARN = 250
/** Counts that are further in the future are rejected. */
const CLOCK_OFFSET_MS_FAIL = 1_000
/** Share of used rows above which a table will soon evict keys. */
const KEYS_SHARE_WARN = 0.8
/** About the forward timeout: peers route around a node that is stalled for longer. */
const LAG_MS_WARN = 150
/** One gossip interval. A node with this lag does not trust its own failure detection. */
const LAG_MS_FAIL = 500

/**
 * Maximum number of listed problems of one kind. In a large cluster, all nodes may have the same.
 */
const PROBLEMS_OF_KIND_MAX = 2

export const DOCTOR_CHECKS: ReadonlyMap<string, DoctorCheck> = new Map([
  ['ready', checkReadiness],
  ['start', checkStart],
  ['reload', checkReload],
  ['rules', checkRules],
  ['callers', checkCallers],
  ['limits', checkManagedLimits],
  ['adapt', checkAdaptiveLimits],
  ['members', checkMembers],
  ['seeds', checkSeeds],
  ['heard', checkHeartbeats],
  ['views', checkRingViews],
  ['clocks', checkClocks],
  ['keys', checkKeys],
  ['files', checkFiles],
  ['event-loop', checkEventLoop],
  ['overload', checkOverload],
  ['overshoot', checkOvershoot],
  ['partition', checkPartition],
  ['copies', checkCopies],
  ['gossip', checkGossipSettings],
  ['settings', checkClusterSettings],
  ['releases', checkReleases],
  ['keyring', checkKeyring],
  ['regions', checkRegions],
  ['capacity', checkCapacities],
  ['nodes', checkOtherNodes],
])

/** The checks that say something about the node alone. */
const OWN_CHECKS = ['reload', 'callers', 'seeds', 'keys', 'files', 'event-loop', 'overload']

/**
 * The checks whose warnings are only advice. Scripts rely on the exit code of `weir doctor`, so each
 * new check that a working cluster may not pass belongs here.
 */
const ADVISORY_CHECKS: readonly string[] = ['start', 'seeds', 'overshoot']

/** Whether the checks find nothing but advice, on this node and on the others. */
export function isHealthy(status: NodeStatus): boolean {
  const own = runDoctorChecks({ ...status, nodeProblems: [] })
  return [...own, ...(status.nodeProblems ?? [])].every(({ check, result }) => {
    // A node of a later release may report a check that this one does not know.
    const isAdvisory = ADVISORY_CHECKS.includes(check) || !DOCTOR_CHECKS.has(check)
    return result === 'pass' || (result === 'warn' && isAdvisory)
  })
}

export function runDoctorChecks(status: NodeStatus): DoctorResult[] {
  return [...DOCTOR_CHECKS].map(([check, run]) => ({ check, ...run(status) }))
}

/** The problems of the node itself, which other nodes cannot see. */
export function ownProblems(status: NodeStatus): DoctorResult[] {
  return runDoctorChecks(status).filter(({ check, result }) => {
    return result !== 'pass' && OWN_CHECKS.includes(check)
  })
}

function checkReadiness({ ready, state, node, isRefused }: NodeStatus): ReturnType<DoctorCheck> {
  if (ready) return pass(`${node} is running`)
  if (isRefused && state === 'joining') {
    const fix = 'correct what the checks members, clocks and releases name'
    return fail(`${node} is not ready, because other nodes refuse it`, fix)
  }
  const fix =
    state === 'joining'
      ? 'wait a few seconds; if it does not change, check its seeds and look for link_up in its log'
      : 'the node is stopping: use another node'
  return { result: state === 'joining' ? 'warn' : 'fail', detail: `${node} is ${state}`, mend: fix }
}

function checkStart({ startProblem, state }: NodeStatus): ReturnType<DoctorCheck> {
  if (startProblem === undefined) return pass('nothing is known to keep this node from joining')
  const detail = `${startProblem.cause}: ${startProblem.detail}`
  if (state !== 'joining') return warn(detail, 'correct this before further nodes start')
  return fail(
    detail,
    'correct this; until then, the node limits by itself and keeps trying to join',
  )
}

function checkReload({ rules }: NodeStatus): ReturnType<DoctorCheck> {
  if (rules.refused === null) return pass('the last reload of the rules succeeded')
  return fail(`the last reload of the rules failed: ${rules.refused}`, ADVICE.refusedRules)
}

function checkRules({ rules, members }: NodeStatus): ReturnType<DoctorCheck> {
  const others = otherMembers(members).filter(isInRing)
  const differing = others.filter(
    ({ settings }) => settings !== null && settings.rules !== rules.version,
  )
  if (differing.length > 0) {
    const versions = differing.map(({ name, settings }) => `${name} ${settings?.rules}`).join(', ')
    return fail(
      `this node has rules ${rules.version}, others differ: ${versions}`,
      ADVICE.differentRules,
    )
  }
  const unknown = others.filter(({ settings }) => settings === null)
  if (unknown.length === 0) return pass(`all nodes enforce version ${rules.version}`)
  const fix = 'try again when they are linked'
  return warn(`unknown rules version: ${namesOf(unknown)}`, fix)
}

function checkCallers({ unknownRules = [] }: NodeStatus): ReturnType<DoctorCheck> {
  if (unknownRules.length === 0) return pass('no check of the last 5 minutes named an unknown rule')
  const detail = `checks name rules or Envoy domains that are not defined, and so limit nothing: ${unknownRules.join(', ')}`
  return fail(detail, 'restore them, or correct their names in the callers')
}

function checkManagedLimits({ managedLimits }: NodeStatus): ReturnType<DoctorCheck> {
  const { count, complete, withoutEffect = [] } = managedLimits
  if (complete && withoutEffect.length > 0) {
    const fix = 'restore their rules, or remove them with "weir limits rm"'
    return warn(`limits without effect: ${withoutEffect.join('; ')}`, fix)
  }
  if (complete) return pass(`limits that were set at run time: ${count}`)
  const detail = `this node has ${count} limits that were set at run time, and other nodes have more`
  const fix =
    'wait until it has received them; if it does not, check its links in "weir cluster status"'
  return warn(detail, fix)
}

function checkAdaptiveLimits({ adaptiveLimits = [] }: NodeStatus): ReturnType<DoctorCheck> {
  const texts = adaptiveLimits
    .filter(({ percent }) => percent < 100)
    .map(({ rule, text }) => `${rule}: ${text}`)
  if (texts.length === 0) return pass('no adaptive limit is lowered')
  const fix = 'look at the service behind the rule; "weir adapt" can freeze, end or resume this'
  return warn(texts.join('; '), fix)
}

function checkMembers(status: NodeStatus): ReturnType<DoctorCheck> {
  const { members, joinProblems = [] } = status
  const known = otherMembers(members).filter(({ state }) => state !== 'left')
  if (known.length === 0 && joinProblems.length > 0) {
    const reasons = joinReasons(status).join('; ')
    const fix = 'correct this; until then, the node enforces the full limits alone'
    return fail(`this node has found no other node: ${reasons}`, fix)
  }
  const refusals = refusalsOf(status, (reason) => reason !== 'clock')
  if (refusals !== undefined) return refusals
  const replaced = known.filter((member) => isReplaced(member, members))
  const others = known.filter((member) => !replaced.includes(member))
  const absences = absentMembers(status).map(({ name, since }) => {
    // Cuts the time after the minutes.
    return `${name} has been missing since ${since.slice(0, 16)}Z`
  })
  const isSplit = seesSplit(status)
  const silent = others.filter(({ state }) => state === 'dead' || state === 'suspect')
  const failures = [...silent.map((member) => failureOf(member, isSplit)), ...absences]
  if (failures.length > 0) {
    const isSafe = !isSplit && silent.every((member) => isSafeToForget(member, isSplit))
    return fail(failures.join(', '), isSafe ? ADVICE.deadMember : UNREACHABLE_ADVICE)
  }
  const unlinked = others.filter(({ linked }) => !linked)
  if (unlinked.length > 0) {
    const fix =
      'make sure that its peer port is reachable from this node and its advertised address is correct'
    return fail(`not linked: ${namesOf(unlinked)}`, fix)
  }
  const joining = others.filter(({ state }) => state === 'joining')
  if (joining.length > 0) return warn(`joining: ${namesOf(joining)}`, 'try again in a few seconds')
  if (replaced.length > 0) {
    const ids = replaced.map(({ id }) => id).join(' ')
    const fix = `set dataDir, so that a node keeps its id. "weir cluster forget" removes ${ids} at once`
    return warn(`restarted with a new id, and the old one has failed: ${namesOf(replaced)}`, fix)
  }
  return pass(
    others.length === 0
      ? 'there are no other members'
      : others.length === 1
        ? 'the other member is linked'
        : `all ${others.length} other members are linked`,
  )
}

/** A problem of the same address is more precise than a refusal, and the others are less so. */
function joinReasons({ joinProblems = [], refusals = [] }: NodeStatus): string[] {
  const unexplained = refusals.filter(({ node, reason }) => {
    return reason !== 'clock' && !joinProblems.some(({ address }) => address === node)
  })
  const reasons = unexplained.length > 0 ? unexplained.slice(0, PROBLEMS_OF_KIND_MAX) : joinProblems
  return reasons.map(({ detail }) => detail)
}

function refusalsOf(
  { refusals = [] }: NodeStatus,
  isReason: (reason: string) => boolean,
): ReturnType<DoctorCheck> | undefined {
  const details = refusals.filter(({ reason }) => isReason(reason)).map(({ detail }) => detail)
  if (details.length === 0) return undefined
  const more = details.splice(PROBLEMS_OF_KIND_MAX).length
  const detail = [...details, ...(more > 0 ? [`and ${more} more like these`] : [])].join('; ')
  return fail(detail, 'correct this; until then, these nodes do not share their counts')
}

function failureOf(member: MemberReport, isSplit: boolean): string {
  const condition = conditionOf(member, isSplit)
  if (condition === 'failed') return `${member.name} has failed`
  return `${member.name} ${condition === 'unreachable' ? 'is unreachable' : 'does not answer'}`
}

/** The members that have failed so long ago that the membership has dropped them. */
export function absentMembers({ missing = [], members }: NodeStatus): MissingMember[] {
  return missing.filter(({ id, name }) => {
    return !members.some((one) => one.id === id || isActive(one, name))
  })
}

function isActive(member: MemberReport, name: string): boolean {
  return member.name === name && member.state === 'active'
}

/** A node without a `dataDir` is a new member at each start. */
function isReplaced({ name, state }: MemberReport, members: readonly MemberReport[]): boolean {
  return state === 'dead' && members.some((one) => isActive(one, name))
}

function checkSeeds({ restartsAlone }: NodeStatus): ReturnType<DoctorCheck> {
  if (!restartsAlone) return pass('this node has other seeds, a data directory, or no peers')
  const detail =
    'no seed leads to another node, and there is no data directory: after a restart, the node may admit used-up and blocked keys until a peer finds it'
  return warn(detail, 'give each node at least two nodes as --seeds, or a name that lists all')
}

function checkHeartbeats({ members, settings, isLarge }: NodeStatus): ReturnType<DoctorCheck> {
  const others = otherMembers(members)
  const intervals = [settings, ...others.map((member) => member.settings)]
  const intervalMs = Math.max(...intervals.map((known) => known?.gossipIntervalMs ?? 0))
  const withinMs =
    Math.max(HEARD_MS_MAX, UNHEARD_FRAMES_MAX * intervalMs) + relayMs(intervalMs, isLarge)
  const silent = others.filter(
    ({ linked, heardMsAgo }) => linked && (heardMsAgo === null || heardMsAgo > withinMs),
  )
  if (silent.length === 0)
    return pass(`every linked member sent a message within the last ${withinMs} ms`)
  const when = silent.map(({ name, heardMsAgo }) => `${name} ${elapsedText(heardMsAgo)}`).join(', ')
  return warn(
    `last message: ${when}`,
    'check whether its process is stalled or the network loses packets',
  )
}

function checkRingViews({ view, members }: NodeStatus): ReturnType<DoctorCheck> {
  const others = otherMembers(members).filter((member) => isInRing(member) && member.view !== null)
  const differing = others.filter((member) => member.view !== view)
  if (differing.length === 0) return pass(`all members have the same ring, ${view.toString(16)}`)
  const fix =
    'try again in a few seconds; if it does not change, some members cannot reach each other'
  return warn(`these members have a different ring: ${namesOf(differing)}`, fix)
}

function checkClocks(status: NodeStatus): ReturnType<DoctorCheck> {
  const { members, clockErrorMs = 0, lagMs } = status
  const refusals = refusalsOf(status, (reason) => reason === 'clock')
  if (refusals !== undefined && -clockErrorMs <= CLOCK_OFFSET_MS_FAIL) return refusals
  // A late node reads frames late, so the clocks of their senders seem to be behind.
  const behindMsMax = CLOCK_OFFSET_MS_WARN + (lagMs > LAG_MS_WARN ? lagMs : 0)
  const deviates = (offsetMs: number) => offsetMs > CLOCK_OFFSET_MS_WARN || -offsetMs > behindMsMax
  const deviating = otherMembers(members).filter(
    ({ linked, clockOffsetMs }) => linked && deviates(clockOffsetMs ?? 0),
  )
  if (-clockErrorMs > CLOCK_OFFSET_MS_WARN) {
    const detail = `the time of this node is ${-clockErrorMs} ms ahead of its wall clock`
    return warn(detail, 'restart the node; otherwise it corrects 20 ms per second')
  }
  if (deviating.length === 0)
    return pass(`the clocks of all peers are within ${Math.round(behindMsMax)} ms`)
  const offsets = deviating.map(
    ({ name, clockOffsetMs }) => `${name} ${signedText(clockOffsetMs ?? 0)} ms`,
  )
  const worst = Math.max(...deviating.map(({ clockOffsetMs }) => Math.abs(clockOffsetMs ?? 0)))
  const result = worst > CLOCK_OFFSET_MS_FAIL ? 'fail' : 'warn'
  return {
    result,
    detail: `offset from the clock of this node: ${offsets.join(', ')}`,
    mend: ADVICE.clocks,
  }
}

function checkKeys({ keys }: NodeStatus): ReturnType<DoctorCheck> {
  if (keys === null) return pass('no rule has a limit')
  const share = keys.rows / keys.rowsMax
  const detail = `the key table of ${keys.rule} is ${Math.round(share * 100)} % full: ${keys.rows} of ${keys.rowsMax} rows`
  if (share < KEYS_SHARE_WARN) return pass(detail)
  return warn(detail, ADVICE.keys)
}

function checkFiles({ damagedFiles = [] }: NodeStatus): ReturnType<DoctorCheck> {
  if (damagedFiles.length === 0) return pass('no stored counts or limits are damaged')
  const detail = `counts or limits may be missing, because these files are damaged or unreadable: ${damagedFiles.join(', ')}`
  return fail(detail, ADVICE.damagedFiles)
}

function checkEventLoop({ lagMs }: NodeStatus): ReturnType<DoctorCheck> {
  const detail = `maximum recent event loop lag: ${Math.round(lagMs)} ms`
  if (lagMs <= LAG_MS_WARN) return pass(detail)
  return { result: lagMs > LAG_MS_FAIL ? 'fail' : 'warn', detail, mend: ADVICE.eventLoop }
}

function checkOverload({ overloaded = 0 }: NodeStatus): ReturnType<DoctorCheck> {
  if (overloaded === 0) return pass('no request was refused with 503 in the last minute')
  const detail = `requests refused with 503 in the last minute, because of overload: ${overloaded}`
  return fail(detail, ADVICE.eventLoop)
}

function checkPartition(status: NodeStatus): ReturnType<DoctorCheck> {
  if (!seesSplit(status)) return pass('all live members are reachable: full limits apply')
  const { reached, members } = status.partition
  const detail = `only ${reached} of ${members} possibly live members are reachable: each side of the split gets a share of the limits. By default, that applies only to keys at their limit. A majority then keeps the full limits if it misses only one member, or has replaced the missing ones`
  return fail(detail, ADVICE.split)
}

function checkCopies({ lostCopies = [] }: NodeStatus): ReturnType<DoctorCheck> {
  if (lostCopies.length === 0)
    return pass('too few nodes are missing to take all copies of a key with them')
  const detail = `some keys may have lost all copies of their counts, because these nodes are missing together, or have left when the tables of the others were full: ${lostCopies.join(', ')}`
  const fix =
    'the counts return if this is a split. Otherwise these keys begin anew. If the log has hand_over_dropped, raise --keys-max; if nodes have failed, more --copies and a --zone for each node make that rarer'
  return warn(detail, fix)
}

function checkGossipSettings({ settings, members }: NodeStatus): ReturnType<DoctorCheck> {
  if (settings === null) return pass('a node without peers does not gossip')
  const { gossipIntervalMs, fanout } = settings
  const own = `interval ${gossipIntervalMs} ms, fanout ${fanout}`
  const others = otherMembers(members).flatMap(({ name, settings: peerSettings }) =>
    peerSettings === null ||
    (peerSettings.gossipIntervalMs === gossipIntervalMs && peerSettings.fanout === fanout)
      ? []
      : [`${name} ${peerSettings.gossipIntervalMs} ms, ${peerSettings.fanout}`],
  )
  if (others.length === 0) return pass(`${own} on all nodes`)
  const fix = 'give all nodes the same --gossip-interval-ms and --fanout, one after the other'
  return warn(`${own} on this node, but different on ${others.join('; ')}`, fix)
}

function checkClusterSettings({ settings, members }: NodeStatus): ReturnType<DoctorCheck> {
  if (settings === null) return pass('a node without peers replicates nothing')
  const textOf = ({ copies, forgetAfterMs }: typeof settings) =>
    `copies ${copies}, forget after ${forgetAfterMs} ms`
  const own = textOf(settings)
  const others = otherMembers(members).flatMap(({ name, settings: peerSettings }) =>
    peerSettings?.copies === undefined || textOf(peerSettings) === own
      ? []
      : [`${name}: ${textOf(peerSettings)}`],
  )
  if (others.length === 0) return pass(`${own} on all nodes`)
  const fix = 'finish the change soon: give all nodes the same --copies and --forget-after-ms'
  return warn(`${own} on this node, but different on ${others.join('; ')}`, fix)
}

function checkReleases({ members, incompatiblePeers = [] }: NodeStatus): ReturnType<DoctorCheck> {
  if (incompatiblePeers.length > 0) {
    const peers = incompatiblePeers.map(
      ({ id, release }) => `${id} (release ${release ?? 'unknown'})`,
    )
    const fix =
      'give all nodes the same release and an exact copy of the secret file, with the same line breaks'
    return fail(
      `refused, because they place keys on other nodes or are too old: ${peers.join(', ')}`,
      fix,
    )
  }
  const known = members.filter(({ release }) => typeof release === 'string')
  const releases = new Set(known.map(({ release }) => release))
  if (releases.size <= 1) return pass(`all nodes run release ${[...releases][0] ?? 'unknown'}`)
  const detail = known.map(({ name, release }) => `${name} ${release}`).join(', ')
  return warn(`the nodes run different releases: ${detail}`, 'finish the upgrade or the rollback')
}

function checkOtherNodes({ nodeProblems = [] }: NodeStatus): ReturnType<DoctorCheck> {
  if (nodeProblems.length === 0) return pass('the other nodes report no problem')
  const sorted = nodeProblems.toSorted(
    (a, b) => Number(b.result === 'fail') - Number(a.result === 'fail'),
  )
  const shown = sorted.filter(({ check }, index) => {
    const earlier = sorted.slice(0, index).filter((other) => other.check === check)
    return earlier.length < PROBLEMS_OF_KIND_MAX
  })
  const texts = shown.map(({ node, detail }) => `${node}: ${detail}`)
  const more = sorted.length - shown.length
  const detail = [...texts, ...(more > 0 ? [`and ${more} more like these`] : [])].join('; ')
  const fixes = new Set(nodeProblems.map(({ mend = '' }) => mend))
  const hasFailed = nodeProblems.some(({ result }) => result === 'fail')
  return { result: hasFailed ? 'fail' : 'warn', detail, mend: [...fixes].join('; ') }
}

function otherMembers(members: readonly MemberReport[]): MemberReport[] {
  return members.filter(({ self }) => !self)
}

function isInRing({ state }: MemberReport): boolean {
  return state === 'active' || state === 'suspect'
}

function elapsedText(ms: number | null): string {
  return ms === null ? 'never' : `${(ms / 1_000).toFixed(1)} s ago`
}

function signedText(ms: number): string {
  return ms > 0 ? `+${ms}` : `${ms}`
}

function pass(detail: string): ReturnType<DoctorCheck> {
  return { result: 'pass', detail }
}

function warn(detail: string, fix: string): ReturnType<DoctorCheck> {
  return { result: 'warn', detail, mend: fix }
}

function fail(detail: string, fix: string): ReturnType<DoctorCheck> {
  return { result: 'fail', detail, mend: fix }
}
