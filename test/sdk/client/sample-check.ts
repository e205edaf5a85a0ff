export const CHECK = { rule: 'per-user', key: 'a' }
export const DECISION = { allowed: true, rule: 'per-user', reason: 'under_limit', remaining: 1 }

/** For a node that is silent. Use it with `usePatientTimers`. */
export const DEADLINE_MS = 200
