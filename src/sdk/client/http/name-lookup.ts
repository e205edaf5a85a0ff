import dns, { type LookupAddress } from 'node:dns'
import type { LookupFunction } from 'node:net'

/** A look-up that takes longer is slow, if the name has had an address before. */
const SLOW_MS = 50

type Result = readonly [address: string | LookupAddress[], family: number | undefined]

/**
 * Looks up one name, and uses its last addresses if that fails or is slow. Connections are replaced all
 * the time, and neither a failing name server nor a busy thread pool should turn the limiter off.
 */
export function lookupWithMemory(): LookupFunction {
  let last: Result | undefined
  const waiting = new Set<Parameters<LookupFunction>[2]>()
  let isRunning = false
  return (hostname, options, callback) => {
    // A function of its own, because Node may pass the same one for several connections.
    const answer: typeof callback = (...result) => waiting.delete(answer) && callback(...result)
    waiting.add(answer)
    const known = last
    if (known !== undefined) setTimeout(() => answer(null, ...known), SLOW_MS).unref()
    if (isRunning) return
    isRunning = true
    dns.lookup(hostname, options, (error, address, family) => {
      isRunning = false
      if (error === null) last = [address, family]
      for (const one of [...waiting]) {
        if (last === undefined) one(error, address, family)
        else one(null, ...last)
      }
    })
  }
}
