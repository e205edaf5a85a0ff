import { expect, test } from 'vitest'
import { TYPED_RULES } from '../support/installation/typed-rules.ts'
import { compile } from './surface/compiler.ts'

const FILE = `${import.meta.dirname}/program.ts`
const HEAD = `
  import type { createNode, WeirNode } from 'weir'
  import type { Client, createClient } from 'weir/client'
  import type { LimitOptions, StepOptions } from 'weir/express'
  import type * as fastify from 'weir/fastify'
  import type * as web from 'weir/fetch'
  declare const client: ReturnType<typeof createClient>
  declare const node: Awaited<ReturnType<typeof createNode>>
  declare const inner: Client
  declare const innerNode: WeirNode
  const ann = { rule: 'api', key: 'ann' }`

function errorsOf(text: string): string[] {
  return compile([FILE], { [FILE]: `${HEAD}\n${text}` }, ({ program }) =>
    [...program.getSyntacticDiagnostics(FILE), ...program.getSemanticDiagnostics(FILE)].map(
      (error) => error.text,
    ),
  )
}

const OPTIONS = [
  'LimitOptions<object>',
  'StepOptions<object>',
  'fastify.RateLimitOptions',
  'web.RateLimitOptions',
]

test('`Client` and `WeirNode` have all methods of a created client and node', () => {
  const program = `
    const created: [typeof client, typeof node] = [inner, innerNode]
    void inner.usage({ rule: 'api', keys: ['ann'] })
    void innerNode.check({ all: [ann] })`
  expect(errorsOf(program)).toEqual([])
})

function writing(value: string): string[] {
  return [
    `client.check({ ...ann, descriptors: { day: ${value} } })`,
    `client.check({ all: [{ ...ann, descriptors: { day: ${value} } }] })`,
    `client.usage({ rule: 'api', keys: [{ key: 'ann', descriptors: { day: ${value} } }] })`,
    `node.check({ ...ann, descriptors: { day: ${value} } })`,
    ...OPTIONS.map((type) => `{ const of: ${type}['descriptors'] = () => ({ day: ${value} }) }`),
  ]
}

test('a program writes numbers and dates', () => {
  const program = ["'17'", '17', '17n', 'new Date()', '{ toString: () => "17" }'].flatMap(writing)
  expect(errorsOf(program.join('\n'))).toEqual([])
})

test('values of other types do not compile, but a callback may give null for a missing header', () => {
  expect(errorsOf(writing('true').join('\n'))).toHaveLength(writing('true').length)
  expect(errorsOf(writing('null').slice(0, -OPTIONS.length).join('\n'))).toHaveLength(4)
  expect(errorsOf(writing('null').slice(-OPTIONS.length).join('\n'))).toEqual([])
})

test('rules in a program are typed, and `await using` closes a node', () => {
  const text = `${TYPED_RULES}\n{ await using node = await createNode({ rules: 'rules.yaml' }) }`
  const errors = compile([FILE], { [FILE]: text }, ({ program }) =>
    program.getSemanticDiagnostics(FILE),
  )
  expect(errors.map((error) => `${text.slice(error.pos, error.pos + 80)}: ${error.text}`)).toEqual(
    [],
  )
})
