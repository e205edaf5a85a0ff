const WHOLE_FROM = 100

/** A number per second. Slow rates keep three digits, so that they do not look like 0. */
export function perSecondText(rate: number): string {
  return `${rate >= WHOLE_FROM ? Math.round(rate) : Number(rate.toPrecision(3))}`
}
