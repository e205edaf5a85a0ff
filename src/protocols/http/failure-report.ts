/** Where a client says how many checks its `onFailure` has decided. */
export const FAILURES_PATH = '/v1/failures'
/** The largest `count` of one report. */
export const REPORTED_FAILURES_MAX = 1_000_000_000
