import * as fc from 'fast-check'
import { PROPERTY_SEED } from './property-runs.ts'

// Without a seed, fast-check takes one from the clock.
fc.configureGlobal({ seed: PROPERTY_SEED })
