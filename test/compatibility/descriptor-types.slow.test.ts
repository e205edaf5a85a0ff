import { expect, test } from 'vitest'
import { compile } from './surface/compiler.ts'

// Programs of 0.5.0 read descriptors as text. Programs of 0.6.0 also write numbers and dates.

const FILE = `${import.meta.dirname}/program.ts`
const HEAD = `
  import type { createNode, UsageNode } from 'weir'
  import type { Check, Client, createClient, UsageClient } from 'weir/client'
  import type { LimitOptions, StepOptions } from 'weir/express'
  import type * as fastify from 'weir/fastify'
  import type * as web from 'weir/fetch'
  declare const client: ReturnType<typeof createClient>
  declare const node: Awaited<ReturnType<typeof createNode>>
  declare const inner: UsageClient
  declare const innerNode: UsageNode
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

test('a program passes on what the option `descriptors` returns, and reads it as text', () => {
  const functions = OPTIONS.map(
    (type) => `
    void async function (options: ${type}, plain: Client): Promise<string | undefined> {
      const descriptors = (await options.descriptors?.(request)) ?? undefined
      const check: Check = { ...ann, descriptors }
      await plain.refund({ ...check, descriptors: { ...descriptors, region: 'eu' } })
      await inner.usage({ rule: 'api', keys: ['ann'], descriptors })
      await innerNode.check({ ...ann, descriptor: (name) => descriptors?.[name] })
      new URLSearchParams(descriptors)
      Object.values(descriptors ?? {}).map((value) => value.trim())
      return descriptors?.plan?.toUpperCase()
    }`,
  )
  expect(errorsOf(functions.join('\n'))).toEqual([])
})

test('a wrapper with the type of a created client or node passes its arguments on', () => {
  const ofClient = [
    'check',
    'slot',
    'checkAll',
    'checkKeys',
    'reserve',
    'refund',
    'penalty',
    'usage',
  ]
  const wrapper = (outer: string, target: string, name: string, list = 'first') =>
    `{ const own: Pick<typeof ${outer}, '${name}'> = { ${name}: (${list}) => ${target}.${name}(${list}) } }`
  const program = [
    ...ofClient.map((name) => wrapper('client', 'inner', name)),
    ...['reserve', 'checkRequest', 'usage'].map((name) => wrapper('node', 'innerNode', name)),
    wrapper('node', 'innerNode', 'adjust', 'action, check'),
    'const whole: [typeof client, typeof node] = [inner, innerNode]',
    'const ask = (...given: Parameters<typeof node.check>) => innerNode.check(...given)',
    `const reading: Pick<typeof client, 'penalty'> = {
      penalty: (check) => inner.penalty({ ...ann, key: check.descriptors?.team?.trim() ?? '' }),
    }`,
  ]
  expect(errorsOf(program.join('\n'))).toEqual([])
})

function writing(value: string): string[] {
  return [
    `client.check({ ...ann, descriptors: { day: ${value} } })`,
    `client.check({ all: [{ ...ann, descriptors: { day: ${value} } }] })`,
    `client.usage({ rule: 'api', keys: [{ key: 'ann', descriptors: { day: ${value} } }] })`,
    `node.check({ ...ann, descriptor: (name) => (name === 'day' ? ${value} : undefined) })`,
    ...OPTIONS.map((type) => `{ const of: ${type}['descriptors'] = () => ({ day: ${value} }) }`),
  ]
}

test('a program writes numbers and dates, and finds them again', () => {
  const reading = `
    async function dayOf(options: LimitOptions<object>) {
      const day = (await options.descriptors?.(request))?.day
      return day instanceof Date ? day.getUTCDate() : typeof day === 'number' ? day.toFixed() : day
    }`
  const program = ["'17'", '17', '17n', 'new Date()'].flatMap(writing)
  expect(errorsOf([...program, reading].join('\n'))).toEqual([])
})

test('values of other types do not compile', () => {
  const program = ['true', 'null', '{}'].flatMap(writing)
  expect(errorsOf(program.join('\n'))).toHaveLength(program.length)
})
