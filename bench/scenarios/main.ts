import { runCommand } from '../command.ts'
import { adaptiveLimits } from './adaptive-limits.ts'
import { earlyRetries } from './early-retries.ts'
import { envoyQuotas } from './envoy-quotas.ts'
import { envoyTimeouts } from './envoy-timeouts.ts'
import { regions } from './regions.ts'
import { sidecars } from './sidecars/sidecars.ts'
import { sidecarTroubles } from './sidecars/troubles.ts'

// These benchmarks use the clusters of the tests, so `test/tsconfig.json` compiles this folder.

const SCENARIOS = [
  envoyTimeouts,
  envoyQuotas,
  adaptiveLimits,
  regions,
  earlyRetries,
  ...sidecars,
  ...sidecarTroubles,
]

await runCommand('bench:scenarios', SCENARIOS, { hasRounds: false })
