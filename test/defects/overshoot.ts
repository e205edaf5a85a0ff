import type { Defect } from './defect.ts'

/** A random run of `test/oracles/overshoot`, drawn from the seed. */
export const OVERSHOOT_RUN = 'overshoot'

/** Mistakes in rules with `overshoot`. */
export const OVERSHOOT: readonly Defect[] = [
  {
    name: 'caps-rounded-up',
    breaks: 'each node gets a token, also if there are more nodes than tokens',
    edits: [
      {
        file: 'src/core/node/overshoot/overshoot.ts',
        find: 'Math.floor((state.overshoot + rank) / holders)',
        replace: 'Math.ceil(state.overshoot / holders)',
      },
    ],
    scenarios: [OVERSHOOT_RUN],
  },
  {
    name: 'near-keys-not-scanned',
    breaks: 'after a change of the members, owners forget which keys are used up',
    edits: [
      {
        file: 'src/core/node/overshoot/near-keys.ts',
        find: 'this.#scan = ownedKeys(options)',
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
        file: 'src/core/limiter/overshoot/late-admission.ts',
        find: 'limit.debtUnitsMax)',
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
        file: 'src/core/node/overshoot/overshoot-sync.ts',
        find: 'else this.#unrouted.push(admission)',
        replace: 'else this.#release(admission)',
      },
    ],
    scenarios: [OVERSHOOT_RUN],
  },
  {
    name: 'leaver-keeps-reports',
    breaks: 'a node that leaves drops the reports that it has not sent',
    edits: [
      {
        file: 'src/core/node/overshoot/overshoot-sync.ts',
        find: 'const { hi } = admission.key',
        replace: "if (self.state === 'left') continue\nconst { hi } = admission.key",
      },
    ],
    scenarios: [OVERSHOOT_RUN],
  },
]
