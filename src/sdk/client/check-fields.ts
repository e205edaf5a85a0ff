import { FieldWarnings } from '../../base/options/field-warnings.ts'

const CHECK_FIELDS = [
  'all',
  'rule',
  'key',
  'keys',
  'cost',
  'descriptors',
  'limits',
  'forMs',
  'compare',
  'maxWaitMs',
  'usage',
]

const IN_OPTIONS = 'pass it in the second argument of the call'
/** Without their effect, the answer is still right. `assertObeyed` refuses those that would change it. */
const MISPLACED_FIELDS = new Map([
  ['signal', IN_OPTIONS],
  ['traceparent', IN_OPTIONS],
  ['timeoutMs', 'set the option "deadlineMs"'],
])

/** Warns about the fields of checks that have no effect. `owner` begins each warning. */
export function checkFieldWarnings(owner: string): FieldWarnings {
  return new FieldWarnings(owner, CHECK_FIELDS, MISPLACED_FIELDS)
}
