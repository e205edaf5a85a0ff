/**
 * How long a test waits for something that must happen. It only ends a test that hangs: a passing
 * test continues as soon as its condition holds.
 */
export const PATIENCE_MS = 60_000
