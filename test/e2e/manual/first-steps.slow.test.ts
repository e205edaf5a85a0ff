import { afterEach, expect, test } from 'vitest'
import { WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'
import {
  expectPromisedAnswers,
  type FirstSteps,
  startFirstSteps,
} from '../../support/manual/first-steps.ts'
import { stopProcess } from '../../support/processes/real-node.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const { write } = temporaryFolder()
let cluster: FirstSteps | undefined
afterEach(() => stopProcess(cluster?.process, 'SIGTERM'))

test('the commands that weir dev prints have the printed answers, also for rules with tiers', async () => {
  const rules = write(
    'rules.yaml',
    `version: 1
tiers: { free: { limits: [{ rate: 30/h, burst: 3 }, { rate: 100/d }] } }
rules:
  - name: api
    match: { method: POST, path: /v1/** }
    key: "{header.x-api-key}"
    tier: "{descriptor.plan}"
    tier_default: free
`,
  )
  cluster = await startFirstSteps(process.execPath, [
    WEIR_COMMAND,
    'dev',
    '--port=0',
    '--rules',
    rules,
  ])
  expect(await expectPromisedAnswers(cluster.text)).toBe(3)
})
