// Months are numbered from January of the year 0, and days from 1 January 1970. Each check with a billing
// day needs several of these conversions, and `Date` takes much longer for them.

const DAYS_BEFORE_MONTH = [0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334]
const LEAP_DAYS_BEFORE_1970 = 477
const AVERAGE_DAYS_IN_MONTH = 365.2425 / 12

export function firstDayOf(months: number): number {
  const year = Math.floor(months / 12)
  const month = months - 12 * year
  const past = month < 2 ? year - 1 : year
  const leapDays = Math.floor(past / 4) - Math.floor(past / 100) + Math.floor(past / 400)
  return (
    365 * (year - 1970) + leapDays - LEAP_DAYS_BEFORE_1970 + (DAYS_BEFORE_MONTH[month] as number)
  )
}

export function daysInMonth(months: number): number {
  return firstDayOf(months + 1) - firstDayOf(months)
}

export function monthOf(day: number): number {
  const near = 1970 * 12 + Math.floor(day / AVERAGE_DAYS_IN_MONTH)
  if (day < firstDayOf(near)) return near - 1
  return day < firstDayOf(near + 1) ? near : near + 1
}
