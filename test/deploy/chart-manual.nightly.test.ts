import { execFileSync } from 'node:child_process'
import { symlinkSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { beforeAll, beforeEach, expect, test } from 'vitest'
import { parse } from 'yaml'
import { loadConfiguration } from '../../src/cli/server/configuration.ts'
import { example } from '../support/manual/page-examples.ts'
import { folderOfTest } from '../support/temporary-folder.ts'
import { HELM_MS_MAX, manifestsIn, missingHelm, podVariables, RenderedChart } from './chart.ts'
import { renderNotes } from './chart-notes.ts'

const PAGE = 'docs/operation/kubernetes.md'
const ROOT = resolve(import.meta.dirname, '../..')

let missing: string | undefined
beforeAll(() => {
  missing = missingHelm()
}, HELM_MS_MAX)
beforeEach(({ skip }) => {
  if (missing !== undefined) skip(missing)
})

function settingsOf(values: string): string[] {
  return Object.entries(parse(values)).map(([name, value]) => `${name}=${JSON.stringify(value)}`)
}

test('the first example gives a sidecar with the options of the checklist', () => {
  const { spec } = parse(renderNotes(settingsOf(example(PAGE, 'yaml', '# weir.yaml'))))
  const variables = podVariables(spec.template.spec.initContainers[0].env, '10.0.0.7')
  expect(loadConfiguration({ flags: {}, variables }).options).toMatchObject({
    listen: ['127.0.0.1:8080'],
    admin: '127.0.0.1:9090',
    seeds: ['weir-peers:4001'],
    waitForSeeds: true,
    dataDir: '/var/lib/weir',
  })
})

test('the annotations for meshes reach the pods', () => {
  const values = example(PAGE, 'yaml', 'podAnnotations')
  const { spec } = new RenderedChart(settingsOf(values)).get('StatefulSet')
  expect(spec.template.metadata.annotations).toMatchObject(parse(values).podAnnotations)
})

test('the Service and the policy for the admin API select the nodes', () => {
  const [service, policy] = manifestsIn(example(PAGE, 'yaml', 'kind: Service'))
  const { labels } = new RenderedChart().get('StatefulSet').spec.template.metadata
  expect(labels).toMatchObject(service?.spec.selector)
  expect(labels).toMatchObject(policy?.spec.podSelector.matchLabels)
})

test('without a release, kubectl gets the rules of the file and no Job', () => {
  const folder = folderOfTest()
  folder.write('rules.yaml', 'version: 1\nrules: [{ name: from-file, limits: [{ rate: 5/s }] }]\n')
  const cwd = dirname(folder.write('weir.yaml', example(PAGE, 'yaml', '# weir.yaml')))
  symlinkSync(join(ROOT, 'deploy'), join(cwd, 'deploy'))
  const script = `weir() { node "$0/dist/bin/main.js" "$@" >&2; }
    helm() { node "$0/scripts/helm.mjs" "$@"; }
    kubectl() { cat "$3"; }
    ${example(PAGE, 'sh', 'manifest.yaml')}`
  const applied = execFileSync('sh', ['-ec', script, ROOT], { cwd, encoding: 'utf8' })
  expect(applied).toContain('from-file')
  expect(manifestsIn(applied).map(({ kind }) => kind)).not.toContain('Job')
})
