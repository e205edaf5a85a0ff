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
  declare const request: never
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

test('a program passes on what the option `descriptors` returns', () => {
  const functions = OPTIONS.map(
    (type) => `
    void async function (options: ${type}) {
      const descriptors = (await options.descriptors?.(request)) ?? undefined
      await client.refund({ ...ann, descriptors: { ...descriptors, region: 'eu' } })
      await node.check({ ...ann, descriptors })
    }`,
  )
  expect(errorsOf(functions.join('\n'))).toEqual([])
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

test('a program writes numbers and dates, and finds them again', () => {
  const reading = `
    async function dayOf(options: LimitOptions<object>) {
      const day = (await options.descriptors?.(request))?.day
      return day instanceof Date ? day.getUTCDate() : typeof day === 'number' ? day.toFixed() : day
    }`
  const program = ["'17'", '17', '17n', 'new Date()', '{ toString: () => "17" }'].flatMap(writing)
  expect(errorsOf([...program, reading].join('\n'))).toEqual([])
})

test('values of other types do not compile', () => {
  const program = ['true', 'null'].flatMap(writing)
  expect(errorsOf(program.join('\n'))).toHaveLength(program.length)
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
