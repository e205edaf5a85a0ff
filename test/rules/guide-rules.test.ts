import { expect, test } from 'vitest'
import { parseRules } from '../../src/rules/loading/load.ts'
import { examplesOf } from '../support/manual/page-examples.ts'

test.each([
  'applications/proxies',
  'applications/python',
  'applications/redis',
  'applications/stores',
  'tasks/adaptive-limits',
  'tasks/migration',
  'tasks/provider-limits',
  'tasks/recipes',
  'operation/overload',
  'operation/regions',
])('the rules in docs/%s.md are valid', (page) => {
  const files = examplesOf(`docs/${page}.md`, 'yaml').filter((it) => !it.includes('typed_config'))
  expect(files).not.toEqual([])
  for (const file of files) expect(parseRules(file, 'rules.yaml').definitions).not.toEqual([])
})
