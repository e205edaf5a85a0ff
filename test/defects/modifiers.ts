import type { Defect } from './defect.ts'

/** Defects of lowered limits and their controller, of slots and of debts. */
export const MODIFIERS: readonly Defect[] = [
  {
    name: 'lowered-rate-ignored',
    breaks: 'a lowered bucket refills at the full rate',
    edits: [
      {
        file: 'src/core/limiter/store/lowered-levels.ts',
        find: '* drainPerMs * this.percent(key)',
        replace: '* drainPerMs * LOWERED_SCALE',
      },
    ],
    scenarios: ['adapt-steps'],
  },
  {
    name: 'lowered-bucket-starts-empty',
    breaks: 'a new owner gives a lowered limit another burst',
    edits: [
      {
        file: 'src/core/limiter/level/lowered-meters.ts',
        find: '? this.#countedLevel(row, index, weight, nowMs)',
        replace: '? 0',
      },
    ],
    scenarios: ['adapt-owner-restarts'],
  },
  {
    name: 'lowering-charges-the-key',
    breaks: 'tokens of a lowered limit weigh more in the written bucket, also after the adaptation',
    edits: [
      {
        file: 'src/core/limiter/level/lowered-meters.ts',
        find: 'if (at < this.written.length) this.#store.setLevel(row, at, level, nowMs)',
        replace:
          'if (at < this.written.length) this.#store.setLevel(row, at, level + (this.limits[at] as Limit).tokenUnits, nowMs)',
      },
    ],
    scenarios: ['adapt-steps'],
  },
  {
    name: 'low-priority-ignored',
    breaks: 'a check with a low priority can use the whole lowered burst',
    edits: [
      {
        file: 'src/core/limiter/level/lowered-meters.ts',
        find: 'const LOW_PRIORITY_SHARE = 0.5',
        replace: 'const LOW_PRIORITY_SHARE = 1',
      },
    ],
    scenarios: ['adapt-steps'],
  },
  {
    name: 'percent-below-down-to',
    breaks: 'the controller lowers a limit further than `down_to`',
    edits: [
      {
        file: 'src/control/adaptive/controller/factor.ts',
        find: 'Math.max(adapt.downToPercent, Math.min(100, step.percent))',
        replace: 'Math.min(100, step.percent)',
      },
      {
        file: 'src/control/adaptive/controller/shared-state.ts',
        find: 'Math.max(adapt.downToPercent, Math.min(100, factor.percent))',
        replace: 'Math.min(100, factor.percent, adapt.downToPercent * 100)',
      },
    ],
    scenarios: ['adapt-slow-service'],
  },
  {
    name: 'percent-not-shared',
    breaks: 'only the leader applies the percent',
    edits: [
      {
        file: 'src/control/adaptive/controller/rule-controller.ts',
        find: '    this.#state = mergeState(this.#state, state, nowMs)\n    if (!takesReports)',
        replace: '    if (state === this.#state) this.#askedMs = nowMs\n    if (!takesReports)',
      },
    ],
    scenarios: ['adapt-split'],
  },
  {
    name: 'percent-stays-in-silence',
    breaks: 'a limit stays lowered when nothing is reported',
    edits: [
      {
        file: 'src/control/adaptive/controller/factor.ts',
        find: 'const SILENT_STEP = 10',
        replace: 'const SILENT_STEP = 0',
      },
    ],
    scenarios: ['adapt-slow-service'],
  },
  {
    name: 'slot-too-late',
    breaks: 'a check gets a slot later than it may wait',
    edits: [
      {
        file: 'src/core/limiter/modifiers/modifiers.ts',
        find: 'decision.retryAfterMs <= maxWaitMs &&',
        replace: 'decision.retryAfterMs <= 2 * maxWaitMs &&',
      },
    ],
    scenarios: ['slots-owner-restarts'],
  },
  {
    name: 'slots-at-whole-seconds',
    breaks: 'slots are rounded up, so that their work starts together',
    edits: [
      {
        file: 'src/core/limiter/modifiers/slots.ts',
        find: 'delayMs: refusal.retryAfterMs }',
        replace: 'delayMs: Math.ceil((nowMs + refusal.retryAfterMs) / 2_000) * 2_000 - nowMs }',
      },
    ],
    scenarios: ['slots-owner-restarts'],
  },
  {
    name: 'slots-not-recorded',
    breaks: 'a new owner does not know the slots of the former one',
    edits: [
      {
        file: 'src/core/limiter/modifiers/slots.ts',
        find: 'record.write(lastMs, pace, isAboveBurst ? nowMs + refusal.retryAfterMs : lastMs)',
        replace: 'record.write(0, pace)',
      },
    ],
    scenarios: ['slots-kill-owner'],
  },
  {
    name: 'debts-not-marked',
    breaks: 'the counts do not say which tokens are a debt, so other limits forget it',
    edits: [
      {
        file: 'src/core/limiter/store/actor-rows.ts',
        find: 'table.setFlag(row, actors.rowFlags(actor))',
        replace: 'table.setFlag(row, actors.rowFlags(actor) & ~DEBT)',
      },
    ],
    scenarios: ['debt-other-limits', 'debt-restarts'],
  },
]
