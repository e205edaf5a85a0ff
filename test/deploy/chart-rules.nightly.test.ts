import { cpSync } from 'node:fs'
import { beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { run } from '../../src/cli/program.ts'
import { loadConfiguration } from '../../src/cli/server/configuration.ts'
import { loadRules } from '../../src/rules/loading/load.ts'
import { RecordedTerminal } from '../cli/recorded-terminal.ts'
import { HELM_CASES } from '../rules/helm/helm-cases.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { CHART, HELM_MS_MAX, helm, manifestsIn, missingHelm, podVariables } from './chart.ts'

// `weir rules check` repeats what Helm does to values. Here Helm itself is the oracle.

const { folder, write } = temporaryFolder()

let missing: string | undefined
beforeAll(() => {
  missing = missingHelm()
  const dependencies = [{ name: 'weir', version: '>=0.0.0', alias: 'limiter' }]
  const chart = { apiVersion: 'v2', name: 'shop', version: '1.0.0', dependencies }
  write('shop/Chart.yaml', JSON.stringify(chart))
  cpSync(CHART, `${folder}/shop/charts/weir`, { recursive: true, dereference: true })
}, HELM_MS_MAX)
beforeEach(({ skip }) => {
  if (missing !== undefined) skip(missing)
})

async function check(path: string) {
  const terminal = new RecordedTerminal()
  const exit = await run(['rules', 'check', path], terminal)
  return { exit, printed: terminal.printed, codes: terminal.errors.join('\n').match(/\[\w+\]$/gm) }
}

const CHARTS = {
  "Weir's chart": (values: string) => ({ chart: CHART, path: write('values.yaml', values) }),
  'a chart that depends on it': (values: string) => {
    const nested = `limiter:\n${values.replace('\ufeff', '').replace(/^(?=.)/gm, '  ')}`
    return { chart: `${folder}/shop`, path: write('shop/values.yaml', nested) }
  },
}

describe.each(Object.entries(CHARTS))('values of %s, and their manifest', (_, prepare) => {
  function render(values: string) {
    const { chart, path } = prepare(values)
    const flags = chart === CHART ? ['--values', path] : []
    const { status, stdout, stderr } = helm('template', 'weir', chart, ...flags)
    expect(status, stderr).toBe(0)
    return { path, manifest: write('manifest.yaml', stdout), objects: manifestsIn(stdout) }
  }

  test.for(HELM_CASES)('get the verdict of a node: %s', async ([, values, expected]) => {
    const { path, manifest, objects } = render(values)
    const configMap = objects.find(({ metadata }) => metadata.name === 'weir-rules')
    const mounted = write('rules.yaml', configMap?.data?.['rules.yaml'] ?? '')
    if (expected.startsWith('[')) await expect(loadRules(mounted)).rejects.toThrow(expected)
    else await loadRules(mounted)
    const verdict = await check(mounted)
    expect(await check(path)).toEqual(verdict)
    expect(await check(manifest)).toEqual(verdict)
  })

  test.for([
    ['WEIR_KEYS_MAX: 1e6', null],
    ['WEIR_MODE: off', null],
    ['WEIR_WAIT_FOR_SEEDS: no', null],
    ['WEIR_KEYS_MAX: lots', ['[wrong_type]']],
    ['WEIR_WAIT_FOR_SEEDS: "no"', ['[unknown_word]']],
  ] as const)('get the verdict of a node: %s', async ([variable, codes]) => {
    const rules =
      'rules: { version: 1, rules: [{ name: a, limits: [{ rate: 1/s }], on_partition: fair }] }'
    const { path, manifest, objects } = render(`${rules}\nenv: { ${variable} }\n`)
    const nodes = objects.find(({ kind }) => kind === 'StatefulSet')
    const variables = podVariables(nodes?.spec.template.spec.containers[0].env, '10.0.0.1')
    const start = expect(() => loadConfiguration({ flags: {}, variables }))
    if (codes === null) start.not.toThrow()
    else start.toThrow(codes[0])
    const verdict = { exit: codes === null ? 'ok' : 'configuration', codes }
    expect(await check(path)).toMatchObject(verdict)
    expect(await check(manifest)).toMatchObject(verdict)
  })
})
