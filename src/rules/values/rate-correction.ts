import { quote } from '../../base/documents/diagnostic.ts'
import { nearestWord } from '../../base/documents/suggestion.ts'
import { CALENDAR_UNITS, DAY_MS } from './calendar-unit.ts'
import { renderPeriod, UNIT_MS } from './duration.ts'

const EXAMPLES = 'write a rate such as 100/s, 5000/10s, 7/m, 30/h or 100000/d'
/** The time of a search grows with the square of the length. */
const CHARS_MAX = 64

/** Says what is wrong with a text that is not a rate, and which valid rate has its meaning. */
export function describeRateMistake(text: string): string {
  if (text.length > CHARS_MAX) return `is not valid: ${EXAMPLES}`
  // Wide characters and special spaces become ordinary ones.
  const visible = text.normalize('NFKC').replace(/\p{Cf}/gu, '')
  const plain = visible.replace(/^[\s"'“”„‘’`]+|[\s"'“”‘’`.]+$/g, '')
  const correction = correctRate(plain)
  if (correction !== undefined) {
    const problem = /\p{Cf}/u.test(text) ? 'has an invisible character' : 'is not valid'
    return `${problem}: write ${correction}`
  }
  return (
    describeMonth(plain) ?? describeSeveral(plain) ?? describeCount(plain) ?? describePeriod(plain)
  )
}

/** Some tools write `M` for a minute, and others for a month. `RPM` and `1H30M` are clear. */
export const MINUTE_OR_MONTH = /(?<![A-Za-z]\d{0,9})M\s*$/

function describeMonth(text: string): string | undefined {
  if (!MINUTE_OR_MONTH.test(text)) return undefined
  const [minute, month] = ['m', 'month'].map((unit) => correctRate(text.replace(/M$/, unit)))
  return minute && month && `is ambiguous: write ${minute} for minutes, or ${month} for months`
}

function describeSeveral(text: string): string | undefined {
  const [first = '', ...others] = text.split(/\s*[;,&+]\s*|\s+and\s+|\s+(?=burst\b)/i)
  const rates = [first, ...others].map(correctRate)
  if (rates[0] === undefined || others.length === 0) return undefined
  if (/^burst\b/i.test(others[0] ?? '')) {
    return `has more than a rate: write ${rates[0]}, and the burst separately`
  }
  if (rates.includes(undefined)) return undefined
  const limits = JSON.stringify(rates.map((rate) => ({ rate })))
  return `has several rates: write each as a limit of its own: ${limits}`
}

/** 1.250 is a fraction in English and a thousand in German. */
const THOUSANDS_OR_FRACTION = /^[1-9]\d{0,2}\.\d{3}(?![\d.,kM])/
const BLOCKED = /^(?:0|block(?:ed)?|deny|denied)$/i
const NO_LIMIT = /^(?:unlimited|no ?limit|none|infinite|infinity|∞|-1)$/i

function describeCount(text: string): string | undefined {
  if (NO_LIMIT.test(text)) return 'is not a rate: for no limit, write limits: unlimited'
  if (BLOCKED.test(text)) return 'is not a rate: to deny everything, write 0/s'
  if (!THOUSANDS_OR_FRACTION.test(text)) return undefined
  const meanings = [text.replace('.', ''), text.replace(THOUSANDS_OR_FRACTION, '$&0')]
  const rates = meanings.flatMap((meaning) => correctRate(meaning) ?? [])
  return rates.length === 0 ? undefined : `is ambiguous: write ${rates.join(' or ')}`
}

function describePeriod(text: string): string {
  const [, count = '', period] = /^([^/]*)\/\s*(.*)$/.exec(text) ?? []
  if (period === undefined) return `has no period: ${EXAMPLES}`
  if (/^0+\s*[a-z]/i.test(period)) return 'has an empty period: it must be at least 1ms'
  if (readCount(count.trim()) === undefined) return `is not valid: ${EXAMPLES}`
  if (/^[1-9]\d*$/.test(period)) {
    return `has a period without a unit: for seconds, write ${count.trim()}/${period}s`
  }
  const [, unit] = /^\d*\s*([a-z]+)$/i.exec(period) ?? []
  const known = [...Object.keys(UNIT_MS), ...CALENDAR_UNITS].join(', ')
  return unit !== undefined && findUnit(unit) === undefined
    ? `has the unknown unit ${quote(unit)} (known: ${known})`
    : `is not valid: ${EXAMPLES}`
}

/** `5 requests per 2 hours`, `10r/m`, `100-H`, `1,000 / 1m30s` */
const RATE =
  /^(\d[\d.,'’_\s]*)([kKM]?)\s*(?:r|x|reqs?|requests?|hits?|calls?|checks?|tokens?|times)?\s*(?:[/⁄∕:@-]|(?<![a-z])(?:per|every|each|in|an?)(?![a-z]))\s*(.+)$/i
/** `100rps`, `60 rpm` */
const SHORT_RATE = /^(\d.*?)\s*[rqt]p([smhd])$/i
const CALENDAR_RATE = new RegExp(`^[1-9]\\d*/(?:${CALENDAR_UNITS.join('|')})$`)
const FACTORS: Readonly<Record<string, number>> = { '': 1, k: 1_000, K: 1_000, M: 1_000_000 }

/** Returns the valid rate with the meaning of other notations. */
function correctRate(text: string): string | undefined {
  if (MINUTE_OR_MONTH.test(text)) return undefined
  const spelled = text.toLowerCase().replace(/\s/g, '')
  if (CALENDAR_RATE.test(spelled)) return spelled
  const match = RATE.exec(text.replace(SHORT_RATE, '$1/$2'))
  if (match === null || THOUSANDS_OR_FRACTION.test(text)) return undefined
  const [, digits = '', factor = '', period = ''] = match
  const [written, multiplier] = [readCount(digits.trim()), FACTORS[factor]]
  if (written === undefined || multiplier === undefined) return undefined
  const count = written * multiplier
  const unit = findUnit(period.replace(/^1\s*(?=[a-z])/i, ''))
  if (Number.isSafeInteger(count) && unit !== undefined) return `${count}/${unit}`
  return renderWhole(count, readPeriodMs(period))
}

/** `1000`, `1,000`, `1 000`, `1.000.000`, `0.5`, `0,5` */
function readCount(text: string): number | undefined {
  const digits = text.replace(/(?<=\d)['’_\s](?=\d{3}(?!\d))/g, '')
  if (/^[1-9]\d{0,2}(?:(?:,\d{2,3})*,\d{3}|(?:\.\d{3}){2,})$/.test(digits)) {
    return Number(digits.replace(/[.,]/g, ''))
  }
  return /^\d+(?:[.,]\d{1,6})?$/.test(digits) ? Number(digits.replace(',', '.')) : undefined
}

/** A fraction needs a longer period: `0.5/s` is `1/2s`. */
function renderWhole(count: number, periodMs: number): string | undefined {
  const [numerator, denominator] = [Math.round(count * FRACTIONS), FRACTIONS]
  const divisor = greatestCommonDivisor(numerator, denominator)
  const whole = { count: numerator / divisor, periodMs: (periodMs * denominator) / divisor }
  const isExact = Object.values(whole).every(Number.isSafeInteger) && whole.periodMs > 0
  return isExact ? `${whole.count}/${renderPeriod(whole.periodMs)}` : undefined
}

const FRACTIONS = 1_000_000

function greatestCommonDivisor(a: number, b: number): number {
  return b === 0 ? a : greatestCommonDivisor(b, a % b)
}

/** `hour`, `2hours`, `1m30s`, `1.5 h`. NaN for any other text. */
function readPeriodMs(text: string): number {
  const parts = text.split(/(?<=[a-z])\s*(?=\d)/i)
  const periodMs = parts.reduce((sum, part) => {
    const [, amount, unit = ''] = /^(\d+(?:\.\d+)?)?\s*([a-z]+)$/i.exec(part) ?? []
    return sum + Number(amount ?? 1) * (LENGTHS_MS[findUnit(unit) ?? ''] ?? Number.NaN)
  }, 0)
  return Number(periodMs.toFixed(3))
}

/** Several weeks, months or years are no unit of a calendar, so they are counted in days. */
const LENGTHS_MS: Readonly<Record<string, number>> = {
  ...UNIT_MS,
  week: 7 * DAY_MS,
  month: 30 * DAY_MS,
  year: 365 * DAY_MS,
}

const UNIT_NAMES: Readonly<Record<string, string>> = {
  ms: 'ms',
  msec: 'ms',
  millisecond: 'ms',
  s: 's',
  sec: 's',
  second: 's',
  m: 'm',
  min: 'm',
  minute: 'm',
  h: 'h',
  hr: 'h',
  hour: 'h',
  d: 'd',
  day: 'd',
  w: 'week',
  wk: 'week',
  week: 'week',
  mo: 'month',
  mon: 'month',
  month: 'month',
  y: 'year',
  yr: 'year',
  year: 'year',
}

/** Such a unit has another length than the one it resembles: `bimonth`, `microsecond`. */
const OTHER_LENGTH = /^(?:bi|semi|half|micro|nano)/

/** The name of a unit in rates. Long names can be misspelt, but short ones are too similar. */
function findUnit(text: string): string | undefined {
  const name = text.toLowerCase()
  if (!/^[a-z]+$/.test(name) || OTHER_LENGTH.test(name)) return undefined
  const singular = name.length > 2 ? name.replace(/s$/, '') : name
  const known = Object.keys(UNIT_NAMES)
  const similar = singular.length > 3 ? nearestWord(singular, known) : singular
  return UNIT_NAMES[similar ?? '']
}
