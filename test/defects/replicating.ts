import type { Defect } from './defect.ts'

/** Defects in the replication of counts, and of what operators set at run time. */
export const REPLICATING: readonly Defect[] = [
  {
    name: 'counts-of-the-dead-not-compared',
    breaks: 'only some nodes get the latest counts of a node that dies',
    edits: [
      {
        file: 'cluster/anti-entropy/anti-entropy.ts',
        find: 'if (this.#peersToCompare.length > 0) this.#compareNext(nowMs)',
        replace: 'if (this.#peersToCompare.length < 0) this.#compareNext(nowMs)',
      },
    ],
    scenarios: ['4-710000823.json'],
  },
  {
    name: 'entries-not-compared',
    breaks: 'a node does not get the limits that were changed while it was away',
    edits: [
      {
        file: 'cluster/entries/entry-sync.ts',
        find: 'if (isEmpty || isSame) continue',
        replace: 'if (isEmpty || !isSame) continue',
      },
      {
        file: 'cluster/entries/entry-sync.ts',
        find: 'this.#table.count(prefix) <= ENTRY_DIRECT_MAX',
        replace: 'this.#table.count(prefix) < 0',
      },
    ],
    scenarios: ['replicated-limits'],
  },
  {
    name: 'replaced-entry-forgotten',
    breaks: 'a change that is replaced by a later one is not kept in the history',
    edits: [
      {
        file: 'cluster/entries/entry-versions.ts',
        find: '    this.#replaced.add(replaced, nowMs)\n',
        replace: '',
      },
    ],
    scenarios: ['replicated-limits'],
  },
  {
    name: 'canaries-by-node',
    breaks: 'each node selects other keys for a rollout',
    edits: [
      {
        file: 'src/control/rollouts/trial/trial.ts',
        find: 'isCanary(key, this.#hasher, this.rollout.share)',
        replace: 'isCanary(this.startMs + key, this.#hasher, this.rollout.share)',
      },
    ],
    scenarios: ['rollout-harmless'],
  },
  {
    name: 'harm-ignored',
    breaks: 'new limits are promoted although they refuse many more checks',
    edits: [
      {
        file: 'src/control/rollouts/trial/verdict.ts',
        find: 'if (canaries[problem] < PROBLEMS_MIN) return false',
        replace: 'if (canaries[problem] >= 0) return false',
      },
    ],
    scenarios: ['rollout-harmful'],
  },
  {
    name: 'votes-of-all-needed',
    breaks: 'a rollout does not end while a member is silent',
    edits: [
      {
        file: 'src/control/rollouts/trial/trial-reviewer.ts',
        find: 'if (2 * promoted.length > voters.size) return promoted[0]',
        replace: 'if (promoted.length === voters.size) return promoted[0]',
      },
    ],
    scenarios: ['rollout-harmless'],
  },
  {
    name: 'vote-of-one-suffices',
    breaks: 'a node that is cut off promotes limits that the others revert',
    edits: [
      {
        file: 'src/control/rollouts/trial/trial-reviewer.ts',
        find: 'if (2 * promoted.length > voters.size) return promoted[0]',
        replace: 'if (promoted.length > 0) return promoted[0]',
      },
    ],
    scenarios: ['rollout-harmful'],
  },
]
