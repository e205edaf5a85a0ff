import type { Defect } from './defect.ts'

/** A random run of `test/oracles/overshoot`, drawn from the seed. */
export const OVERSHOOT_RUN = 'overshoot'

/** The same with tokens for each node, and a run that judges the numbers of answers. */
export const PER_NODE_RUN = 'overshoot for each node'
export const NUMBERS_RUN = 'numbers'

/** A run that attacks the division of a total while pods come and go. */
export const TOTALS_RUN = 'totals'

/** Callers that obey the headers of a rule with `25%`. */
export const CALLERS_RUN = 'callers'

/** The experiments of the swarm that have `overshoot` and one fault. */
export const OVERSHOOT_SWARMS = {
  kill: 'swarm with a kill',
  pause: 'swarm with a pause',
  split: 'swarm with a split',
} as const

/** Mistakes in rules with `overshoot`. */
export const OVERSHOOT: readonly Defect[] = [
  {
    name: 'caps-rounded-up',
    breaks: 'each node gets a token, also if there are more nodes than tokens',
    edits: [
      {
        file: 'src/core/node/overshoot/caps.ts',
        find: 'Math.ceil((total - rank) / others)',
        replace: 'Math.ceil(total / others)',
      },
    ],
    scenarios: [OVERSHOOT_RUN],
  },
  {
    name: 'seat-taken-early',
    breaks: 'a new pod takes its part of a total while others still hold larger ones',
    edits: [
      {
        file: 'src/core/node/overshoot/overshoot-sync.ts',
        find: '!this.#reports.awaitsAny(isExcess)',
        replace: 'true',
      },
    ],
    scenarios: [TOTALS_RUN],
  },
  {
    name: 'owner-needs-no-seat',
    breaks: 'a former owner takes a part of its former keys before the others have made room',
    edits: [{ file: 'src/core/node/overshoot/seat.ts', find: '!hasSeat || ', replace: '' }],
    scenarios: [TOTALS_RUN],
  },
  {
    name: 'near-keys-not-scanned',
    breaks: 'after a change of the members, owners forget which keys are used up',
    edits: [
      {
        file: 'src/core/node/overshoot/near-keys.ts',
        find: 'this.#scan = ownedKeys(this.#options)',
        replace: 'this.#scan = undefined',
      },
    ],
    scenarios: [OVERSHOOT_RUN],
  },
  {
    name: 'excess-is-no-debt',
    breaks: 'a report fills a bucket at most',
    edits: [
      {
        file: 'src/core/limiter/level/late-report.ts',
        find: 'levelMax)',
        replace: 'limit.capacityUnits)',
      },
    ],
    scenarios: [OVERSHOOT_RUN],
  },
  {
    name: 'report-booked-on-arrival',
    breaks: 'a report counts from its arrival',
    edits: [
      {
        file: 'src/core/node/overshoot/overshoot-sync.ts',
        find: 'Math.max(0, sentMs - ageMs)',
        replace: 'nowMs',
      },
    ],
    scenarios: [OVERSHOOT_RUN],
  },
  {
    name: 'repeated-report-counts',
    breaks: 'a report that is repeated on a new link counts again',
    edits: [
      {
        file: 'src/core/node/overshoot/report-channel.ts',
        find: 'report.id <= this.acknowledgedId || ',
        replace: '',
      },
    ],
    scenarios: [OVERSHOOT_RUN],
  },
  {
    name: 'returned-report-lost',
    breaks: 'a report that reaches a former owner is dropped',
    edits: [
      {
        file: 'src/core/node/overshoot/report-router.ts',
        find: 'else this.unrouted.push(admission)',
        replace: 'else this.held.release(admission)',
      },
    ],
    scenarios: [OVERSHOOT_RUN],
  },
  {
    name: 'leaver-keeps-reports',
    breaks: 'a node that leaves drops the reports that it has not sent',
    edits: [
      {
        file: 'src/core/node/overshoot/report-router.ts',
        find: 'const { hi } = admission.key',
        replace: "if (self.state === 'left') continue\nconst { hi } = admission.key",
      },
    ],
    scenarios: [OVERSHOOT_RUN],
  },
  {
    name: 'reports-die-with-owner',
    breaks: 'the reports that a killed owner has not got are dropped',
    edits: [
      {
        file: 'src/core/node/overshoot/overshoot-sync.ts',
        find: 'peer.onLinkDown()',
        replace:
          'peer.onLinkDown()\nfor (const one of peer.outgoing.takeUnsent()) this.held.release(one)',
      },
    ],
    scenarios: [OVERSHOOT_SWARMS.kill],
  },
  {
    name: 'paused-owner-drops-reports',
    breaks: 'an owner acknowledges reports that it cannot book yet after a pause',
    edits: [
      {
        file: 'src/core/node/overshoot/overshoot-sync.ts',
        find: 'if (!this.#owner.decides(hi, nowMs) ||',
        replace:
          'if (!this.#replica.canDecide(nowMs)) return true\nif (!this.#owner.decides(hi, nowMs) ||',
      },
    ],
    scenarios: [OVERSHOOT_SWARMS.pause],
  },
  {
    name: 'at-once-ignores-share',
    breaks: 'a side of a split admits at once although it has only a share',
    edits: [
      {
        file: 'src/core/node/overshoot/overshoot-way.ts',
        find: 'limitFraction(share.limit) < 1',
        replace: 'false',
      },
    ],
    scenarios: [OVERSHOOT_SWARMS.split],
  },
  {
    name: 'former-tier-forgotten',
    breaks: 'a check in a higher tier lets peers admit a used-up key again',
    edits: [
      {
        file: 'src/core/node/overshoot/key-lister.ts',
        find: 'this.formerLimits.isNear(key, others, nowMs) ? UNUSED : undefined',
        replace: 'undefined',
      },
    ],
    scenarios: [OVERSHOOT_RUN],
  },
  {
    name: 'reports-of-missing-rule-lost',
    breaks: 'an owner drops the reports of a rule that is missing for a moment',
    edits: [
      {
        file: 'src/core/node/overshoot/overshoot-sync.ts',
        find: ' || !this.#owner.knowsLimits(rule)) return',
        replace: ') return',
      },
    ],
    scenarios: [OVERSHOOT_RUN],
  },
  {
    name: 'moved-keys-stay-permitted',
    breaks: "an owner's permission also covers the keys that it has got since",
    edits: [
      {
        file: 'src/core/node/overshoot/epochs.ts',
        find: 'if (left.length > 0) last.ringBeforeLeave = this.#ring',
        replace: '',
      },
    ],
    scenarios: [PER_NODE_RUN],
  },
  {
    name: 'window-total-ignored',
    breaks: "each node has its tokens, also if they add up to more than a window's count",
    edits: [
      {
        file: 'src/core/node/overshoot/caps.ts',
        find: 'perNode * others <= total',
        replace: 'Number.isFinite(perNode)',
      },
    ],
    scenarios: [PER_NODE_RUN],
  },
  {
    name: 'histories-not-moved',
    breaks: 'a new owner gets neither the pauses nor the debt of a bucket',
    edits: [
      {
        file: 'src/core/node/overshoot/history-router.ts',
        find: 'this.#peers.linkedPeer(to)?.addHistory(history)',
        replace: '',
      },
    ],
    scenarios: [PER_NODE_RUN],
  },
  {
    name: 'levels-not-told',
    breaks: 'a busy key seems unused at other nodes',
    edits: [
      {
        file: 'src/core/node/overshoot/overshoot-way.ts',
        find: '(listed ?? UNUSED)',
        replace: 'UNUSED',
      },
    ],
    scenarios: [NUMBERS_RUN],
  },
  {
    name: 'quota-hidden-by-rate',
    breaks: 'an answer shows the rate although the quota has less left',
    edits: [
      {
        file: 'src/core/limiter/overshoot/nearness.ts',
        find: '? 1 : costMax',
        replace: '? 1 : 1',
      },
    ],
    scenarios: [NUMBERS_RUN],
  },
  {
    name: 'owner-takes-over-late',
    breaks: 'a key is near its limit only at the end, whatever its bound is',
    edits: [
      {
        file: 'src/core/limiter/overshoot/nearness.ts',
        find: ' || left < takeOverTokens(state, others)',
        replace: ' || left < 0 * takeOverTokens(state, others)',
      },
    ],
    scenarios: [CALLERS_RUN],
  },
  {
    name: 'owner-breaks-word',
    breaks: "late reports make the owner's last answer untrue",
    edits: [
      {
        file: 'src/core/limiter/overshoot/owners-word.ts',
        find: 'return this.#lateUnits !== NONE',
        replace: 'return false',
      },
    ],
    scenarios: [CALLERS_RUN],
  },
]
