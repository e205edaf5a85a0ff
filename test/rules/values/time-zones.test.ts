import { expect, onTestFinished, test, vi } from 'vitest'
import { timeZones } from '../../../src/rules/values/calendar.ts'

test('the limits of many keys need only one look at their time zone', () => {
  expect(timeZones.has('Europe/Berlin')).toBe(true)
  const formats = vi.spyOn(Intl, 'DateTimeFormat')
  onTestFinished(() => formats.mockRestore())
  expect([timeZones.has('Europe/Berlin'), timeZones.has('europe/berlin')]).toEqual([true, true])
  expect(formats).not.toHaveBeenCalled()
})

test('a name that only resembles a known zone is none', () => {
  // In lower case, the sign for kelvin is a plain k.
  const names = ['Asia/Kolkata', 'Asia/\u212Aolkata', 'Asia/Kolkata ', 'Asia/Kolkata ']
  expect(names.map(timeZones.has)).toEqual([true, false, false, false])
})
