import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { beforeAll, beforeEach, expect, test } from 'vitest'
import { commitMissing, commitOf, PREVIOUS_RELEASE } from '../e2e/upgrade/released-build.ts'
import { repository } from '../support/repository-copy.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { renderApplication } from './application-chart.ts'
import { HELM_MS_MAX, missingHelm, type PodVariable, RenderedChart } from './chart.ts'

// The chart of the previous release and this one get the same values. The changelog names each difference.

const { folder } = temporaryFolder()
const RELEASED = join(folder, 'deploy/chart')

let missing: string | undefined
beforeAll(() => {
  missing = missingHelm() ?? commitMissing(PREVIOUS_RELEASE)
  if (missing !== undefined) return
  const archive = join(folder, 'deploy.tar')
  const words = ['archive', '--output', archive, commitOf(PREVIOUS_RELEASE), 'deploy']
  execFileSync('git', words, { cwd: repository })
  execFileSync('tar', ['-xf', archive], { cwd: folder })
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

/** `backups.enabled` now also restores. Its jobs run on the machine of the restorer, which has their volume. */
function withoutRestorer({ manifests }: RenderedChart) {
  for (const { kind, spec } of manifests)
    if (kind === 'CronJob') spec.jobTemplate.spec.template.spec.affinity = undefined
  return manifests.filter(({ metadata }) => !/^weir-(restorer|starting)$/.test(metadata.name))
}

test.for(SETTINGS)(
  'separate nodes with %j render as before, but for their access token',
  (values) => {
    for (const mode of ['cluster', 'daemonset']) {
      const all = Object.entries({ ...values, mode })
      const settings = all.map(([name, value]) => `${name}=${JSON.stringify(value)}`)
      const [now, before] = [new RenderedChart(settings), new RenderedChart(settings, RELEASED)]
      const { spec } = now.find('DaemonSet') ?? now.get('StatefulSet')
      const [node] = spec.template.spec.containers
      node.env = node.env.filter(({ name }: PodVariable) => name !== 'WEIR_DATA_TOKEN_FILE')
      expect([withoutRestorer(now), now.hooks]).toEqual([before.manifests, before.hooks])
    }
  },
)

test.for(SETTINGS)('a sidecar with %j renders as before', (values) => {
  const text = JSON.stringify({ ...values, sidecar: { applicationPorts: [3000] } }).slice(1, -1)
  const before = renderApplication(text, undefined, RELEASED)
  expect(withoutRestorer(renderApplication(text))).toEqual(before.manifests)
})
