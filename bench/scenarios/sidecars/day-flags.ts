import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { RULE_SETTINGS, type RuleSettings } from './customers.ts'
import { type DayPlan, ordinaryDay, PHASES, PODS_MIN, startsOf } from './day.ts'

/** The addresses in the network of a fleet. */
const STARTS_MAX = 254

export const USAGE = `npm run bench:day -- [flags]

  --pods 24            the full size of the fleet
  --step N             pods that start at a time. Default: a quarter, and at most 4
  --load 500           checks/s of 20,000 usual customers
  --sticky 10          customers who use 80 % of their limit at one pod
  --rules recommended  "${RULE_SETTINGS.recommended.join(', ')}"; or exact
  --phases A,B         some of ${PHASES.join(', ')}
  --slow 1             all clocks run this many times slower. Needs faketime
  --calm 15            seconds that a phase goes on after its events
  --outage 30          seconds of the split. The waits for a lost zone change in proportion
  --ending 20          seconds that an old pod needs to end. With 0, each step waits for the old pods
  --program FILE       dist/bin/main.js of another build
  --json               the report on standard error, and one line of JSON on standard output`

const FLAGS = {
  pods: { type: 'string', default: '24' },
  step: { type: 'string' },
  load: { type: 'string', default: '500' },
  sticky: { type: 'string', default: '10' },
  rules: { type: 'string', default: 'recommended' },
  phases: { type: 'string', default: PHASES.join(',') },
  slow: { type: 'string', default: '1' },
  calm: { type: 'string' },
  outage: { type: 'string' },
  ending: { type: 'string', default: '20' },
  program: { type: 'string' },
  json: { type: 'boolean', default: false },
  help: { type: 'boolean', short: 'h', default: false },
} as const

export interface DayOptions {
  readonly plan: DayPlan
  readonly slowdown: number
  readonly json: boolean
}

function wholeNumber(flag: string, text: string | number, min: number, max: number): number {
  const value = Number(text)
  if (/^\d+$/.test(`${text}`) && value >= min && value <= max) return value
  throw new Error(`--${flag} ${text}: use a whole number from ${min} to ${max}`)
}

function oneOf<Name extends string>(flag: string, text: string, names: readonly Name[]): Name {
  const name = names.find((one) => one === text)
  if (name === undefined) throw new Error(`--${flag} ${text}: choose from ${names.join(', ')}`)
  return name
}

/** @throws Error that says what is wrong. */
export function parseDayFlags(args: readonly string[]): DayOptions | 'help' {
  const { values } = parseArgs({ args: [...args], options: FLAGS })
  if (values.help) return 'help'
  const { program, json } = values
  if (program !== undefined && !existsSync(program))
    throw new Error(`--program ${program}: there is no such file`)
  const ordinary = ordinaryDay(wholeNumber('pods', values.pods, PODS_MIN, STARTS_MAX))
  const phases = values.phases.split(',').map((name) => oneOf('phases', name, PHASES))
  const plan: DayPlan = {
    ...ordinary,
    step: wholeNumber('step', values.step ?? ordinary.step, 1, ordinary.pods),
    phases: PHASES.filter((name) => phases.includes(name)),
    settings: oneOf('rules', values.rules, Object.keys(RULE_SETTINGS) as RuleSettings[]),
    load: {
      usualPerSecond: wholeNumber('load', values.load, 0, 10_000),
      stickyCustomers: wholeNumber('sticky', values.sticky, 0, 1_000),
    },
    calmMs: 1_000 * wholeNumber('calm', values.calm ?? ordinary.calmMs / 1_000, 1, 3_600),
    outageMs: 1_000 * wholeNumber('outage', values.outage ?? ordinary.outageMs / 1_000, 1, 3_600),
    endingMs: 1_000 * wholeNumber('ending', values.ending, 0, 3_600),
    ...(program !== undefined && { program: resolve(program) }),
  }
  if (startsOf(plan) > STARTS_MAX) {
    throw new Error(
      `this day starts ${startsOf(plan)} pods, and its network has ${STARTS_MAX} addresses: use fewer --pods or --phases`,
    )
  }
  return { plan, slowdown: wholeNumber('slow', values.slow, 1, 100), json }
}
