import { expect, test } from 'vitest'
import { withSizeWarning } from '../../../sim/studies/supported-size.ts'
import { readRepositoryFile } from '../../deploy/read-file.ts'

test('a report warns only above the size that the README supports', () => {
  const supported = Number(/supports up to (\d+) nodes/.exec(readRepositoryFile('README.md'))?.[1])
  expect(withSizeWarning('Lead.', supported)).toBe('Lead.')
  expect(withSizeWarning('Lead.', supported + 1)).toContain(
    `Lead. Weir supports up to ${supported} nodes`,
  )
})
