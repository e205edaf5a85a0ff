// `node scripts/chart.mjs FOLDER` writes the Helm chart into an existing folder, and the manifest that
// it renders, for clusters without Helm. Two runs give the same files. Needs Go, which builds Helm.

import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pack, root, run } from './release/tools.mjs'

const INTRODUCTION = `# Three Weir nodes for a namespace, rendered from the Helm chart.
#
# Once, make the cluster key, and the access token that callers send. No node starts without them:
#
#   weir keygen --out secret.key
#   kubectl create secret generic weir-cluster-key --from-file=secret.key --from-literal=data.token="$(openssl rand -hex 32)"
#
# Then, with an image that your cluster can pull:
#
#   kubectl apply --filename THIS_FILE
#   kubectl exec weir-0 -- weir cluster status
`

const [target] = process.argv.slice(2)
if (target === undefined) throw new Error('name the folder: node scripts/chart.mjs FOLDER')
const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
const work = mkdtempSync(join(tmpdir(), 'weir-chart-'))
try {
  const chart = join(work, 'weir')
  cpSync(join(root, 'deploy/chart'), chart, { recursive: true, dereference: true })
  const description = join(chart, 'Chart.yaml')
  const text = readFileSync(description, 'utf8')
  // Without the comment about the version in the repository.
  const versions = `version: ${version}\nappVersion: "${version}"`
  writeFileSync(description, text.replace(/# `scripts.*\nversion: .*/, versions))

  const archive = join(resolve(target), `weir-chart-${version}.tgz`)
  process.env.SOURCE_DATE_EPOCH ??= run('git', ['log', '-1', '--format=%ct']).trim()
  pack(work, archive, ['--mode=u=rwX,go=rX', '-I', 'gzip -9n'], 'weir')
  const helm = join(import.meta.dirname, 'helm.mjs')
  const manifest = run(process.execPath, [helm, 'template', 'weir', archive, '--no-hooks'])
  writeFileSync(join(target, `weir-${version}-kubernetes.yaml`), INTRODUCTION + manifest)
} finally {
  rmSync(work, { recursive: true })
}
