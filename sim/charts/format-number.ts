/** Formats a number with this many significant digits and with commas between thousands. */
export function formatNumber(value: number, digits = 3): string {
  // Integer digits are never rounded: 1,234 instead of 1,230.
  const whole = Math.abs(value) >= 10 ** (digits - 1)
  const text = whole ? String(Math.round(value)) : String(Number(value.toPrecision(digits)))
  const [integer = '', ...fraction] = text.split('.')
  return [integer.replace(/\B(?=(\d{3})+$)/g, ','), ...fraction].join('.')
}

/** Rounded down, so that 100% means the complete bound. */
export function formatBoundShare(share: number): string {
  return `${Math.floor(share * 100)}%`
}

/** A share as a percentage: 0.4%, 12%, 100%. */
export function formatPercent(share: number): string {
  const percent = share * 100
  return `${percent >= 10 || percent === 0 ? Math.round(percent) : Number(percent.toPrecision(2))}%`
}

/** With one decimal, for shares that differ by little: 99.3%. */
export function formatPercentTenths(share: number): string {
  return `${(share * 100).toFixed(1)}%`
}

export function formatMs(ms: number): string {
  return `${formatNumber(ms)} ms`
}

/** Rounds a number for a table, which prints numbers unchanged. */
export function roundTo(value: number, digits = 0): number {
  return Number(value.toFixed(digits))
}
