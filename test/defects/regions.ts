import type { Defect } from './defect.ts'

const LEDGER = 'src/core/node/allotments/allotment-ledger.ts'
const ALLOTMENT = 'src/core/node/allotments/region-allotment.ts'

/** Defects in the allotments that regions hold. */
export const REGIONS: readonly Defect[] = [
  {
    name: 'allotments-not-reserved',
    breaks: 'the owner admits tokens that are in the allotments of regions',
    edits: [
      {
        file: LEDGER,
        find: 'return cost <= leastWholeTokens(room)',
        replace: 'return leastWholeTokens(room) >= 0',
      },
    ],
    scenarios: ['regions-restart', 'regions-window'],
  },
  {
    name: 'share-moved-early',
    breaks: 'the owner gives a share to a region before the former holder has stopped',
    edits: [{ file: LEDGER, find: 'Math.max(report.share, share)', replace: 'share' }],
    scenarios: ['regions-demand-moves', 'regions-steady'],
  },
  {
    name: 'allotments-not-transferred',
    breaks: 'an owner that leaves does not pass on which allotments it has issued',
    edits: [
      {
        file: LEDGER,
        find: '!isPerRegion && isMoved(hashHi)',
        replace: 'isPerRegion && isMoved(hashHi)',
      },
    ],
    scenarios: ['regions-restart'],
  },
  {
    name: 'allotments-issued-at-once',
    breaks: 'the successor of a dead owner issues shares before it knows the former ones',
    edits: [
      {
        file: LEDGER,
        find: 'growsFromMs: ringChangedMs + ALLOTMENT_MS',
        replace: 'growsFromMs: ringChangedMs',
      },
    ],
    scenarios: ['regions-owner-dies'],
  },
  {
    name: 'allotment-not-counted',
    breaks: 'a holder does not count what it admits, so the owner issues it again',
    edits: [
      { file: ALLOTMENT, find: 'this.key, cost, nowMs, true', replace: 'this.key, 0, nowMs, true' },
    ],
    scenarios: ['regions-window'],
  },
  {
    name: 'holders-weigh-less',
    breaks: 'in a split, the owner counts only a part of what other regions of its side admit',
    edits: [
      {
        file: 'src/core/limiter/sync/merge-counts.ts',
        find: 'store.partitionMultiplier(key) > 1 &&',
        replace: 'store.partitionMultiplier(key) < 1 &&',
      },
    ],
    scenarios: ['regions-cut-pairs'],
  },
  {
    name: 'allotments-stay',
    breaks: 'a region keeps its share when its demand has gone',
    edits: [
      {
        file: 'src/core/node/allotments/division.ts',
        find: 'own.demand >= own.share && !claims.some(isInNeed)',
        replace: 'claims.some(isInNeed) || own.share > 0',
      },
    ],
    scenarios: ['regions-demand-moves'],
  },
  {
    name: 'allotment-limits-not-compared',
    breaks: 'the owner renews an allotment although its holder has other limits',
    edits: [
      {
        file: LEDGER,
        find: 'limitsId !== limitsIdOf(state.rule.limits)) return false',
        replace: 'limitsId === OTHER_LIMITS) return false',
      },
    ],
    scenarios: ['regions-rule-differs'],
  },
  {
    name: 'allotment-outlives-limits',
    breaks: 'an allotment stays when its key gets other limits, and keeps the tokens of the key',
    edits: [
      { file: LEDGER, find: 'allotment.limitsId !== limitsId)', replace: 'allotment.share < 0)' },
      {
        file: LEDGER,
        find: 'return state.isDeciding({ hi, lo }) ||',
        replace: 'return true ||',
      },
      { file: LEDGER, find: 'known === undefined || !isSlow(limit)', replace: 'true' },
    ],
    scenarios: ['regions-own-limits'],
  },
  {
    name: 'remaining-of-allotment',
    breaks: 'a holder answers with the tokens of its allotment instead of those of the key',
    edits: [
      {
        file: ALLOTMENT,
        find: 'const { remaining } = this.#wholeKey',
        replace: 'const remaining = Math.floor(Math.min(...this.#tokens)) + this.#spare',
      },
    ],
    scenarios: ['regions-slow'],
  },
  {
    name: 'retry-by-allotment',
    breaks: 'a holder makes a client wait for the refill of its share, although the key has tokens',
    edits: [
      { file: ALLOTMENT, find: 'waitMs <= ALLOTMENT_RENEWAL_MS ||', replace: 'waitMs > 0 ||' },
      { file: ALLOTMENT, find: 'if (this.#spare >= cost) {', replace: 'if (this.#spare < 0) {' },
    ],
    scenarios: ['regions-slow'],
  },
  {
    name: 'allotments-not-recalled',
    breaks: 'the owner asks for a retry, but regions keep the last tokens of the key',
    edits: [
      {
        file: LEDGER,
        find: 'isLarge || isScarce || nowMs < known.recalledUntilMs',
        replace: 'false',
      },
    ],
    scenarios: ['regions-slow'],
  },
  {
    name: 'holder-counts-late',
    breaks: 'a refund reaches the owner before the tokens that it gives back, and is lost',
    edits: [
      { file: ALLOTMENT, find: 'this.#unsentTokens += cost', replace: 'this.#unsentTokens += 0' },
    ],
    scenarios: ['regions-refunds'],
  },
]
