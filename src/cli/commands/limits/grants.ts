import { countText } from '../../../base/terminal/count-text.ts'
import type { ExitCode } from '../../../base/terminal/exit-code.ts'
import type { Terminal } from '../../../base/terminal/terminal.ts'
import type { GrantPage, GrantView } from '../../../control/managed/grants/grant-view.ts'
import type { LimitsInput } from '../../../rules/limits-input.ts'
import type { AccessOptions } from '../../node-client.ts'
import { readAdmin, requestObject } from '../../node-requests.ts'
import { printTable } from '../../print-list.ts'
import { type AboutChange, changeQuery, type SelectionOptions } from './selection.ts'
import { type ChangeResult, printChange } from './set.ts'

const PATH = '/api/v1/grants'
const PAGE_GRANTS = 1_000
const HEADING = ['RULE', 'KEY', 'AMOUNT', 'PER', 'UNTIL', 'STATE', 'BY', 'REASON', 'ID']

type ChangeOptions = SelectionOptions & AboutChange

interface GrantOptions extends ChangeOptions {
  readonly amount: number
  readonly per?: string
  readonly billingDay?: string
  readonly descriptor: ReadonlyMap<string, string>
  readonly limits?: LimitsInput
}

/** `weir limits grant` */
export function giveGrant(options: GrantOptions, terminal: Terminal): Promise<ExitCode> {
  const { id, rule, key, amount, per, tier, limits, billingDay, descriptor } = options
  const plan = {
    tier,
    limits,
    billing_day: billingDay,
    descriptors: Object.fromEntries(descriptor),
  }
  return change(PATH, { id, rule, key, amount, per, ...plan }, options, terminal)
}

/** `weir limits revoke` */
export function revokeGrant(options: ChangeOptions, terminal: Terminal): Promise<ExitCode> {
  const { id, rule, key } = options
  return change(`${PATH}/revoke`, { id, rule, key }, options, terminal)
}

async function change(path: string, body: object, options: ChangeOptions, terminal: Terminal) {
  const request = { method: 'POST', path: `${path}${changeQuery(options)}`, body } as const
  const result = await requestObject<ChangeResult>(options.admin, request, options, 'changes')
  return printChange(result, options, terminal, 'nothing changes: this was done already')
}

/** `weir limits grants`: prints a table, or one JSON object per line. */
export async function showGrants(options: SelectionOptions, terminal: Terminal): Promise<ExitCode> {
  const { rule, key, output } = options
  const grants: GrantView[] = []
  for (let after: string | undefined = '0'; after !== undefined;) {
    const query = { rule, key, limit: PAGE_GRANTS }
    const page: GrantPage = await readAdmin<GrantPage>(options, PATH, { ...query, after }, 'grants')
    grants.push(...page.grants)
    after = page.next
  }
  if (output === 'json') for (const grant of grants) terminal.print(JSON.stringify(grant))
  else {
    printTable(HEADING, grants.map(rowOf), terminal)
    terminal.print('', countText(grants.length, 'grant'))
  }
  return 'ok'
}

export async function hasGrants(admin: string, access: AccessOptions): Promise<boolean> {
  const request = { method: 'GET', path: `${PATH}?limit=1` } as const
  const { grants } = await requestObject<GrantPage>(admin, request, access, 'grants')
  return grants.length > 0
}

function rowOf(grant: GrantView): string[] {
  const { id, rule, key, key_hash, amount, per, expires, state, author, reason } = grant
  const cells = [rule, key ?? key_hash, `${amount}`, per, expires, state, author, reason, id]
  return cells.map((cell) => cell || '-')
}
