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
