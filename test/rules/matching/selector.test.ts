import { expect, test } from 'vitest'
import { foldSelector } from '../../../src/rules/matching/selector.ts'

test('case, spaces at the ends and Unicode composition make no difference', () => {
  expect(['Pro', 'PRO', ' pro\t'].map(foldSelector)).toEqual(['pro', 'pro', 'pro'])
  expect(foldSelector('CAFE\u0301')).toBe('caf\u00e9')
})

test('other differences stay', () => {
  const names = ['pro plus', 'pro-plus', 'pro_plus', 'cafe', 'caf\u00e9', '01']
  expect(names.map(foldSelector)).toEqual(names)
})
