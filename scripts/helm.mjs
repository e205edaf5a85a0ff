// `node scripts/helm.mjs template weir deploy/chart` runs the release of Helm that builds and tests the
// chart. Go downloads and builds it at the first call, which takes minutes. HELM_BIN names an installed
// Helm to use instead.

import { spawnSync } from 'node:child_process'

const HELM = 'helm.sh/helm/v3/cmd/helm@v3.22.2'

const words = process.argv.slice(2)
const { HELM_BIN } = process.env
const [program, ...start] = HELM_BIN ? [HELM_BIN] : ['go', 'run', HELM]
const { status, error } = spawnSync(program, [...start, ...words], { stdio: 'inherit' })
if (error !== undefined)
  throw new Error(`Helm needs ${program}, which is missing`, { cause: error })
process.exitCode = status ?? 1
