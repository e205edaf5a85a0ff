import { parse } from 'yaml'
import { example } from '../../support/manual/page-examples.ts'

/** The rules file that the documentation shows for the stores. */
export const RULES_TEXT = example('docs/applications/stores.md', 'yaml')
export const RULES: object = parse(RULES_TEXT)
/** With the policy that the page advises for logins. */
export const SHARE_RULES: object = parse(
  RULES_TEXT.replace('limits_from_request: true', '$&, on_partition: share'),
)
