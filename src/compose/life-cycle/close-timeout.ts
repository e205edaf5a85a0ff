/**
 * Process supervisors often kill after 20 s. The node ends by itself before that. The time starts
 * after `drainMs`.
 */
export const NODE_CLOSE_TIMEOUT_MS = 19_000
