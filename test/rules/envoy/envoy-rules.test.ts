import { expect, test } from 'vitest'
import { DEFAULT_ON_PARTITION } from '../../../src/core/limiter/policy.ts'
import { addEnvoyRules } from '../../../src/rules/envoy/envoy-rules.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const { write } = temporaryFolder()

test.each([
  [{}, 'fair'],
  [{ on_partition: 'share' }, 'share'],
])("with the defaults %j, the limits of Envoy's files have %s", async (defaults, policy) => {
  const descriptors = [{ key: 'user', rate_limit: { unit: 'hour', requests_per_unit: 5 } }]
  const path = write(`${policy}.yaml`, JSON.stringify({ domain: 'edge', descriptors }))
  const own = parseRulesValue({ defaults, rules: [{ name: 'own', limits: 'unlimited' }] })
  const { coreRules } = await addEnvoyRules(own, { path, mergesDomains: false })
  const counters = coreRules.filter(({ isInternal }) => !isInternal)
  const policies = counters.map(({ onPartition = DEFAULT_ON_PARTITION }) => onPartition)
  expect(new Set(policies)).toEqual(new Set([policy]))
})
