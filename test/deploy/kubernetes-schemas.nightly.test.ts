import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { stringify } from 'yaml'
import { PipPackage } from '../support/installation/pip-package.ts'
import { readModuleFile, resourceValidator } from '../support/proxies/custom-resource.ts'
import { renderApplication } from './application-chart.ts'
import { HELM_MS_MAX, type Manifest, missingHelm, RenderedChart } from './chart.ts'

// The package contains the schemas that Kubernetes publishes with each release.
const validator = new PipPackage('kubernetes-validate==1.37.0')
const folder = mkdtempSync(join(tmpdir(), 'weir-manifest-'))
const WITH_ALL = [
  'redis={"enabled":true,"tokenSecretName":"redis-token"}',
  'rules={"version":1,"rules":[{"name":"a","limits":[{"rate":"1/s"}],"limits_from_request":true}]}',
  'rls.enabled=true',
  'tls.secretName="weir-tls"',
  'commonAnnotations={"owner":"edge"}',
  'monitoring={"serviceMonitor":true,"alerts":true,"dashboard":true}',
  'pod={"nodeSelector":{"disk":"fast"},"tolerations":[{"operator":"Exists"}]}',
  'persistence.storageClass="fast"',
  'backups={"enabled":true,"claimName":"weir-backups","tokenSecretName":"weir-admin"}',
]
const VARIANTS = {
  'a cluster': [],
  'a cluster with everything': [...WITH_ALL, 'autoscaling.enabled=true'],
  'a cluster that KEDA scales': [
    'autoscaling={"enabled":true,"prometheus":"http://prometheus:9090"}',
  ],
  'one node per machine': ['mode="daemonset"', ...WITH_ALL],
  sidecars: ['mode="sidecar"', 'sidecar.applicationPorts=[3000]', ...WITH_ALL],
}

const OPERATOR = 'github.com/prometheus-operator/prometheus-operator@v0.96.0'
const OPERATOR_FILES = 'example/prometheus-operator-crd/monitoring.coreos.com'
/** Go modules with the definitions of kinds that are not part of Kubernetes. */
const CUSTOM_KINDS: Readonly<Record<string, readonly [string, string]>> = {
  ServiceMonitor: [OPERATOR, `${OPERATOR_FILES}_servicemonitors.yaml`],
  PrometheusRule: [OPERATOR, `${OPERATOR_FILES}_prometheusrules.yaml`],
  ScaledObject: [
    'github.com/kedacore/keda/v2@v2.21.2',
    'config/crd/bases/keda.sh_scaledobjects.yaml',
  ],
}
const isCustom = ({ kind }: Manifest) => kind in CUSTOM_KINDS

let missing: string | undefined
beforeAll(() => {
  missing = missingHelm()
  const installed = validator.install()
  if (installed !== true) missing ??= installed
}, HELM_MS_MAX)
afterAll(() => {
  rmSync(folder, { recursive: true })
}, 120_000)
beforeEach(({ skip }) => {
  if (missing !== undefined) skip(missing)
})

test.for(Object.entries(VARIANTS))(
  'Kubernetes accepts %s',
  { timeout: 300_000 },
  ([, settings]) => {
    const { manifests, hooks } = new RenderedChart(settings)
    const standard = [...manifests, ...hooks].filter((one) => !isCustom(one))
    for (const version of ['1.30', '1.37']) {
      expect(validate(standard, version)).toEqual({ status: 0, problems: '' })
    }
  },
)

test('Kubernetes accepts an application with a sidecar', () => {
  const application = renderApplication('sidecar: { applicationPorts: [3000] }')
  expect(validate(application.manifests, '1.30')).toEqual({ status: 0, problems: '' })
})

test('a misspelt field is an error', () => {
  const manifest = {
    kind: 'Service',
    apiVersion: 'v1',
    metadata: { name: 'a' },
    spec: { port: [] },
  }
  const problems = expect.stringContaining('port')
  expect(validate([manifest], '1.37')).toMatchObject({ status: 1, problems })
})

test('Prometheus Operator and KEDA accept their kinds', { timeout: 300_000 }, ({ skip }) => {
  const manifests = Object.values(VARIANTS).flatMap((settings) => {
    return new RenderedChart(settings).manifests.filter(isCustom)
  })
  expect(new Set(manifests.map(({ kind }) => kind))).toEqual(new Set(Object.keys(CUSTOM_KINDS)))
  for (const [kind, [module, path]] of Object.entries(CUSTOM_KINDS)) {
    const file = readModuleFile(module, path)
    if ('error' in file) return skip(file.error)
    const isValid = resourceValidator(kind, file.text)
    for (const manifest of manifests.filter((one) => one.kind === kind)) {
      expect(isValid(manifest) || isValid.errors).toBe(true)
      expect(isValid({ ...manifest, spec: { ...manifest.spec, misspelt: 1 } })).toBe(false)
    }
  }
})

function validate(manifests: readonly Manifest[], version: string) {
  const file = join(folder, 'manifest.yaml')
  writeFileSync(file, manifests.map((one) => stringify(one)).join('---\n'))
  const args = ['-m', 'kubernetes_validate', '--strict', '--quiet', '-k', version, file]
  const env = { ...process.env, PYTHONPATH: validator.folder }
  const { status, stdout, stderr } = spawnSync('python3', args, { env, encoding: 'utf8' })
  return { status, problems: stdout + stderr }
}
