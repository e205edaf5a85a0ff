import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { parse } from 'yaml'
import { CHART, HELM_MS_MAX, helm, manifestsIn, missingHelm, RenderedChart } from './chart.ts'
import { readRepositoryFile } from './read-file.ts'

const folder = mkdtempSync(join(tmpdir(), 'weir-chart-release-'))
afterAll(() => rmSync(folder, { recursive: true }))

test('the chart and its manifest are the same files each time', { timeout: HELM_MS_MAX }, ({
  skip,
}) => {
  const missing = missingHelm()
  if (missing !== undefined) skip(missing)
  const [first, second] = ['first', 'second'].map((name) => {
    const target = join(folder, name)
    mkdirSync(target)
    const script = resolve(CHART, '../../scripts/chart.mjs')
    const { status, stderr } = spawnSync(process.execPath, [script, target], { encoding: 'utf8' })
    expect(status, stderr).toBe(0)
    return readdirSync(target)
      .sort()
      .map((file) => [file, readFileSync(join(target, file), 'base64')])
  })
  expect(first).toEqual(second)
  const { version } = JSON.parse(readRepositoryFile('package.json'))
  const names = [`weir-${version}-kubernetes.yaml`, `weir-chart-${version}.tgz`]
  expect(first?.map(([name]) => name)).toEqual(names)
  const { stdout } = helm('show', 'chart', join(folder, 'first', names[1] ?? ''))
  expect(parse(stdout)).toMatchObject({ version, appVersion: version })
  const manifest = readFileSync(join(folder, 'first', names[0] ?? ''), 'utf8')
  expect(manifestsIn(manifest)).toEqual(new RenderedChart().manifests)
})
