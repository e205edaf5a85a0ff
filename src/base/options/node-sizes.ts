export const KEYS_MAX = 1_000_000
/** Above what the memory of one process can hold. */
export const KEYS_MAX_MAX = 16_000_000
/** Default size of the stored usage. */
export const USAGE_MB = 16
