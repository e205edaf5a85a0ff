import { CommandError, type ExitCode } from '../../base/terminal/exit-code.ts'
import type { Terminal } from '../../base/terminal/terminal.ts'
import { limitsText } from '../../control/managed/views/limits-text.ts'
import type { RolloutView } from '../../control/rollouts/rollout-view.ts'
import type { GroupCounts } from '../../control/rollouts/trial/group-counts.ts'
import { percentText } from '../../control/rollouts/trial/verdict.ts'
import { foldSelector } from '../../rules/matching/selector.ts'
import { type AdminCommandOptions, requestOrFail } from '../node-client.ts'
import { readAdmin } from '../node-requests.ts'
import { printTable } from '../print-list.ts'
import { type LimitsOptions, newLimits } from './limits/new-limits.ts'
import { type AboutChange, changeQuery } from './limits/selection.ts'
import { printReplication, type Replication } from './limits/set.ts'

const PATH = '/api/v1/rollouts'

interface StatusOptions extends AdminCommandOptions {
  readonly rule?: string
  readonly tier?: string
}

type EndOptions = StatusOptions & AboutChange

interface StartOptions extends LimitsOptions, AboutChange {
  readonly observe: string
}

interface EditResult extends Replication {
  readonly rollout?: RolloutView
  readonly changes: readonly string[]
  readonly warnings?: readonly string[]
}

/** `weir rollout start` */
export async function startRollout(options: StartOptions, terminal: Terminal): Promise<ExitCode> {
  const { admin, output, rule, tier, observe } = options
  if ((rule === undefined) === (tier === undefined)) {
    throw new CommandError('say whose limits change: --rule or --tier', { exit: 'usage' })
  }
  const body = { rule, tier, ...(await newLimits(options)), observe }
  const path = `${PATH}${changeQuery(options)}`
  const result = (await requestOrFail(admin, { method: 'POST', path, body }, options)) as EditResult
  if (output === 'json') terminal.print(JSON.stringify(result))
  else {
    const { rollout, changes, warnings = [] } = result
    for (const warning of warnings) terminal.printError(`warning: ${warning}`)
    for (const line of changes.length === 0 ? ['nothing changes'] : changes) terminal.print(line)
    terminal.print(
      rollout === undefined
        ? 'this was a dry run: nothing has changed'
        : `for ${100 * rollout.share} % of the keys first, and for all after ${rollout.ends} if there is no problem`,
    )
  }
  printReplication(result, terminal)
  return 'ok'
}

/** `weir rollout status` */
export async function showRollouts(options: StatusOptions, terminal: Terminal): Promise<ExitCode> {
  printRollouts(await findRollouts(options), options, terminal)
  return 'ok'
}

/** `weir rollout promote` */
export function promoteRollout(options: EndOptions, terminal: Terminal): Promise<ExitCode> {
  return endRollout('promote', options, terminal)
}

/** `weir rollout abort` */
export function abortRollout(options: EndOptions, terminal: Terminal): Promise<ExitCode> {
  return endRollout('abort', options, terminal)
}

/** The only running rollout needs no name. */
async function endRollout(
  action: 'promote' | 'abort',
  options: EndOptions,
  terminal: Terminal,
): Promise<ExitCode> {
  const { admin } = options
  const running = (await findRollouts(options)).filter(({ state }) => state === 'running')
  const [rollout, ...others] = running
  if (rollout === undefined)
    throw new CommandError('no such rollout is running', { exit: 'rejected' })
  if (others.length > 0) {
    const names = running.map(nameOf).join(', ')
    const message = `several rollouts are running: ${names}. Choose one with --rule or --tier`
    throw new CommandError(message, { exit: 'usage' })
  }
  const path = `${PATH}/${rollout.id}/${action}${changeQuery(options)}`
  const result = (await requestOrFail(admin, { method: 'POST', path }, options)) as EditResult
  printRollouts(result.rollout === undefined ? [] : [result.rollout], options, terminal)
  printReplication(result, terminal)
  return 'ok'
}

async function findRollouts(options: StatusOptions): Promise<readonly RolloutView[]> {
  const { rule, tier } = options
  const { rollouts } = await readAdmin<{ rollouts: RolloutView[] }>(options, PATH, {}, 'rollouts')
  const isAny = rule === undefined && tier === undefined
  return rollouts.filter((rollout) => {
    if (isAny) return true
    return rule === undefined ? rollout.tier === foldSelector(tier ?? '') : rollout.rule === rule
  })
}

const HEADING = ['OF', 'LIMITS', 'STATE', 'CHECKS', 'REFUSED', 'FAILED', 'SLOW']

function printRollouts(
  rollouts: readonly RolloutView[],
  { output }: StatusOptions,
  terminal: Terminal,
): void {
  if (output === 'json') {
    for (const rollout of rollouts) terminal.print(JSON.stringify(rollout))
    return
  }
  if (rollouts.length === 0) {
    terminal.print('there is no rollout')
    return
  }
  const rows = rollouts.flatMap((rollout) => {
    const { limits, state, canaries, others } = rollout
    return [
      [nameOf(rollout), limitsText(limits), state, ...figures(canaries)],
      ['', 'other keys', '', ...figures(others)],
    ]
  })
  printTable(HEADING, rows, terminal)
  for (const rollout of rollouts) terminal.print(`${nameOf(rollout)}: ${progressText(rollout)}`)
}

function figures(group: GroupCounts): string[] {
  const shares = (['refused', 'failed', 'slow'] as const).map((name) => percentText(group, name))
  return [`${group.checks}`, ...shares]
}

function nameOf({ rule, tier }: RolloutView): string {
  return tier === undefined ? `rule ${rule}` : `tier ${tier}`
}

function progressText({ state, ends, why = '' }: RolloutView): string {
  return state === 'running' ? `observed until ${ends}` : `${state} at ${ends}: ${why}`
}
