import { existsSync, lstatSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { Ajv } from 'ajv'
import { expect, test } from 'vitest'
import { parse, parseAllDocuments, stringify } from 'yaml'
import { loadConfiguration } from '../../src/cli/server/configuration.ts'
import { parseRules } from '../../src/rules/loading/load.ts'
import { example } from '../support/manual/page-examples.ts'
import { CHART } from './chart.ts'
import { readRepositoryFile } from './read-file.ts'

// What can be checked without Helm. Nightly tests render the chart.

const values = parse(readRepositoryFile('deploy/chart/values.yaml'))
const isValid = new Ajv({ allowUnionTypes: true }).compile(
  JSON.parse(readRepositoryFile('deploy/chart/values.schema.json')),
)
const templates = readdirSync(join(CHART, 'templates'))
  .map((name) => readRepositoryFile(`deploy/chart/templates/${name}`))
  .join('\n')

/** Values without a default. */
const OPTIONAL = [
  'rules',
  'sidecar.applicationPorts',
  'sidecar.waitSeconds',
  'pod.affinity',
  'env.WEIR_DATA_TOKEN_FILE',
]

function valueAt(path: string): unknown {
  return path.split('.').reduce((value, name) => value?.[name], values)
}

test('the files of the chart are links to those that others use, except for its rules', () => {
  const files = readdirSync(join(CHART, 'files')).map((name) => join(CHART, 'files', name))
  expect(files.length).toBeGreaterThan(0)
  const own = files.filter((file) => !lstatSync(file).isSymbolicLink() || !existsSync(file))
  // Pods of the previous release read the default rules during an upgrade.
  expect(own).toEqual([join(CHART, 'files', 'rules.yaml')])
  const used = Array.from(templates.matchAll(/Files\.Get "([^"]+)"/g), ([, path = '']) => path)
  expect(new Set(used.map((path) => join(CHART, path)))).toEqual(new Set(files))
})

test('the schema accepts the default values, and no unknown ones', () => {
  expect(isValid(values) || isValid.errors).toBe(true)
  expect(isValid({ ...values, rules: { version: 1, rules: [] } })).toBe(true)
  expect(isValid({ ...values, replcias: 3 })).toBe(false)
  expect(isValid({ ...values, pod: { containers: [] } })).toBe(false)
})

test('the templates only use values that exist', () => {
  const used = Array.from(templates.matchAll(/\.Values\.([\w.]+\w)/g), ([, path = '']) => path)
  expect(used).toContain('rls.enabled')
  const unknown = used.filter((path) => valueAt(path) === undefined && !OPTIONAL.includes(path))
  expect(unknown).toEqual([])
})

test.each([
  ['operation/kubernetes', 'image'],
  ['applications/envoy', 'rls'],
])('the manual %s has valid settings', (page, first) => {
  const blocks = readRepositoryFile(`docs/${page}.md`).matchAll(/```yaml\n(.*?)```/gs)
  const settings = [...blocks]
    .flatMap(([, text = '']) => parseAllDocuments(text).map((document) => document.toJS()))
    .filter((one) => first in one)
  expect(settings).toHaveLength(1)
  expect(isValid(settings[0]) || isValid.errors).toBe(true)
  const { definitions } = parseRules(stringify(settings[0].rules), 'rules.yaml')
  expect(definitions).toHaveLength(1)
})

test('the values of the manual for the admin API mount the file of its tokens', () => {
  const settings = parse(example('docs/operation/kubernetes.md', 'yaml', 'WEIR_ADMIN:'))
  expect(isValid(settings) || isValid.errors).toBe(true)
  const variables = { ...settings.env, WEIR_RULES: 'a' }
  expect(loadConfiguration({ flags: {}, variables })).toMatchObject({
    options: { adminTokenFile: `${settings.volumeMounts[0].mountPath}/admin.token` },
    warnings: [],
  })
})

test('the options of the nodes are valid', () => {
  const variables = Object.fromEntries(
    Object.entries(values.env).map(([name, value]) => [name, String(value)]),
  )
  expect(
    loadConfiguration({ flags: {}, variables: { ...variables, WEIR_RULES: 'a' } }),
  ).toMatchObject({
    options: { drainMs: 10_000 },
    warnings: [],
  })
})
