import type { Oracle, OracleName } from '../oracle.ts'
import { BILLING_MONTHS, FLEET_DAY, OVERSHOOT } from './days.ts'
import { PROPERTIES } from './properties.ts'
import { EQUAL_RUNS, LEDGER, MODEL, SUM, SUM_PERIODS } from './sequences.ts'
import { HONEST, SWARM } from './swarm.ts'

export const ORACLES: Readonly<Record<OracleName, Oracle>> = {
  swarm: SWARM,
  honest: HONEST,
  sum: SUM,
  'sum-periods': SUM_PERIODS,
  'equal-runs': EQUAL_RUNS,
  ledger: LEDGER,
  'billing-months': BILLING_MONTHS,
  'fleet-day': FLEET_DAY,
  overshoot: OVERSHOOT,
  model: MODEL,
  properties: PROPERTIES,
}
