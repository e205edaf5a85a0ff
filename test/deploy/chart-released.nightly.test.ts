import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, beforeEach, expect, test } from 'vitest'
import { commitMissing, commitOf } from '../e2e/upgrade/released-build.ts'
import { repository } from '../support/repository-copy.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { renderApplication } from './application-chart.ts'
import { HELM_MS_MAX, missingHelm, RenderedChart } from './chart.ts'

// The chart of 0.7.0 and this one get the same values. The changelog names each difference.

const { folder } = temporaryFolder()
const RELEASED = join(folder, 'deploy/chart')

let missing: string | undefined
beforeAll(() => {
  missing = missingHelm() ?? commitMissing('0.7.0')
  if (missing !== undefined) return
  const archive = join(folder, 'deploy.tar')
  const words = ['archive', '--output', archive, commitOf('0.7.0'), 'deploy']
  execFileSync('git', words, { cwd: repository })
  execFileSync('tar', ['-xf', archive], { cwd: folder })
  // A comment in the sample rules names the recommended overshoot.
  const rules = join(RELEASED, 'files/rules.yaml')
  writeFileSync(
    rules,
    readFileSync(rules, 'utf8').replace('# overshoot: 1/node', '# overshoot: 25%'),
  )
}, HELM_MS_MAX)
beforeEach(({ skip }) => {
  if (missing !== undefined) skip(missing)
})

const SETTINGS: readonly object[] = [
  {},
  { monitoring: { serviceMonitor: true }, tls: { secretName: 'a' } },
  { tls: { secretName: 'a', requireClientCertificate: true }, rls: { enabled: true } },
  { backups: { enabled: true, claimName: 'a', tokenSecretName: 'b' } },
  { networkPolicy: { enabled: false }, volumes: [{ name: 'a', secret: { secretName: 'a' } }] },
]

test.for(SETTINGS)('separate nodes with %j render as before', (values) => {
  for (const mode of ['cluster', 'daemonset']) {
    const all = Object.entries({ ...values, mode })
    const settings = all.map(([name, value]) => `${name}=${JSON.stringify(value)}`)
    const [now, before] = [new RenderedChart(settings), new RenderedChart(settings, RELEASED)]
    expect([now.manifests, now.hooks]).toEqual([before.manifests, before.hooks])
  }
})

/** A liveness probe that runs a command has a new one. */
const FORMER_COMMAND = /(?<="livenessProbe":\{"exec":\{"command":\["weir",)"doctor","--ready"/

test.for(SETTINGS.filter((values) => !('monitoring' in values)))(
  'a sidecar with %j and the former port of its probes renders as before',
  (values) => {
    const own = { sidecar: { applicationPorts: [3000] }, env: { WEIR_RLS_METRICS: ':4002' } }
    const text = JSON.stringify({ ...values, ...own }).slice(1, -1)
    const { manifests } = renderApplication(text, undefined, RELEASED)
    const before = JSON.stringify(manifests).replace(FORMER_COMMAND, '"cluster","status"')
    expect(renderApplication(text).manifests).toEqual(JSON.parse(before))
  },
)
