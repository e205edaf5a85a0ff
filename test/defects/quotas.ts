import type { Defect } from './defect.ts'

const FOLDER = 'src/core/node/allotments'
const ALLOTMENT = `${FOLDER}/envoy-allotment.ts`

/** Defects in the quotas that Envoys hold. */
export const QUOTAS: readonly Defect[] = [
  {
    name: 'quota-moved-early',
    breaks: 'a share goes to another Envoy before the last assignment with it has ended',
    edits: [
      {
        file: ALLOTMENT,
        find: 'this.update?.share ?? 0) * this.percent)',
        replace: 'this.update?.target ?? 0) * this.percent)',
      },
    ],
    scenarios: ['quotas-demand-moves'],
  },
  {
    name: 'quota-by-own-file',
    breaks: 'an Envoy gets the limits of its node, although the owner has lower ones',
    edits: [
      { file: ALLOTMENT, find: 'update.limits ?? this.#askedLimits', replace: 'this.#askedLimits' },
    ],
    scenarios: ['quotas-owner-lowers'],
  },
  {
    name: 'checks-beside-quotas-free',
    breaks: 'Envoys do not pay for checks that the owner admits beside their shares',
    edits: [
      {
        file: `${FOLDER}/allotments.ts`,
        find: "this.#chargeEnvoys('check', key, check.cost, nowMs)",
        replace: "this.#chargeEnvoys('check', key, 0, nowMs)",
      },
    ],
    scenarios: ['quotas-other-checks'],
  },
  {
    name: 'reports-not-counted',
    breaks: 'an Envoy that restarts gets the tokens of a slow limit again',
    edits: [
      {
        file: ALLOTMENT,
        find: 'this.#uncounted = allowed',
        replace: 'this.#uncounted = Math.min(1, allowed)',
      },
    ],
    scenarios: ['quotas-envoy-restarts'],
  },
  {
    name: 'quota-outlives-reset',
    breaks: 'an Envoy keeps its empty bucket after a reset',
    edits: [{ file: ALLOTMENT, find: 'this.isReset = true', replace: 'this.isReset = false' }],
    scenarios: ['quotas-reset'],
  },
  {
    name: 'quota-keeps-its-ratio',
    breaks: 'a bucket stays equally full under other limits, whatever the key has used',
    edits: [
      {
        file: `${FOLDER}/envoy-bucket.ts`,
        find: '(isOutdated || isSmall)',
        replace: 'isSmall && !isOutdated',
      },
    ],
    scenarios: ['quotas-raised'],
  },
  {
    name: 'quota-ignores-debt',
    breaks: 'an Envoy refills while its key owes tokens',
    edits: [
      {
        file: ALLOTMENT,
        find: 'nowMs < this.#pausedUntilMs) return',
        replace: 'nowMs < 0) return',
      },
    ],
    scenarios: ['quotas-debt'],
  },
  {
    name: 'quota-ignores-demand',
    breaks: 'an Envoy without requests keeps an equal share',
    edits: [
      {
        file: ALLOTMENT,
        find: 'this.#isClosed ? 0 : this.#demand',
        replace: 'this.#isClosed ? 0 : WHOLE_SHARE',
      },
    ],
    scenarios: ['quotas-demand-moves'],
  },
]
