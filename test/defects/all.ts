import { CHANGED_LIMITS } from './changed-limits.ts'
import { COUNTING } from './counting.ts'
import { DECIDING } from './deciding.ts'
import type { Defect } from './defect.ts'
import { FAIR } from './fair.ts'
import { FLEETS } from './fleets.ts'
import { GROSS_ERRORS } from './gross-errors.ts'
import { MODIFIERS } from './modifiers.ts'
import { OVERSHOOT } from './overshoot.ts'
import { QUOTAS } from './quotas.ts'
import { REGIONS } from './regions.ts'
import { REPLICATING } from './replicating.ts'

/** All defects that the simulator must detect. */
export const DEFECTS: readonly Defect[] = [
  ...COUNTING,
  ...CHANGED_LIMITS,
  ...DECIDING,
  ...REPLICATING,
  ...FLEETS,
  ...OVERSHOOT,
  ...FAIR,
  ...REGIONS,
  ...QUOTAS,
  ...MODIFIERS,
  ...GROSS_ERRORS,
]
