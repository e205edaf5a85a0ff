const PREFLIGHTS_AT_ONCE = 50

/** Sends requests in order, but preflights together: their allowance must be used up within a minute. */
export async function repeatRequest(
  { times = 1, preflight }: { readonly times?: number; readonly preflight?: boolean },
  send: () => Promise<void>,
): Promise<void> {
  const atOnce = preflight ? PREFLIGHTS_AT_ONCE : 1
  for (let left = times; left > 0; left -= atOnce)
    await Promise.all(Array.from({ length: Math.min(left, atOnce) }, send))
}
