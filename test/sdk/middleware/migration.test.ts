import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { FASTIFY_OPTIONS, OTHER_LIBRARIES } from '../../../src/sdk/middleware/option-checks.ts'

const textOf = (path: string) => readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8')

/** The names of the members of types in a declaration file. `heads` are the texts before them. */
function members(path: string, heads: readonly RegExp[]): string[] {
  const text = textOf(`node_modules/${path}`).replace(/\/\*.*?\*\/|\/\/[^\n]*/gs, '')
  return heads.flatMap((head) => {
    const [, rest = ''] = new RegExp(`${head.source}\\s*(\\{.*)`, 's').exec(text) ?? []
    const names: string[] = []
    let depth = 0
    for (const [token, name] of rest.matchAll(/[{(]|[})]|(\w+)\??:/g)) {
      if (name === undefined) depth += '{('.includes(token) ? 1 : -1
      else if (depth === 1) names.push(name)
      if (depth === 0) break
    }
    expect(names, `${head}`).not.toEqual([])
    return names
  })
}

test.each([
  ['express-rate-limit', 'express-rate-limit/dist/index.d.ts', [/export type Options =/]],
  [
    '@fastify/rate-limit',
    '@fastify/rate-limit/types/index.d.ts',
    [
      /CreateRateLimitOptions/,
      /RateLimitOptions extends \w+/,
      /RateLimitPluginOptions extends \w+/,
    ],
  ],
  ['rate-limiter-flexible', 'rate-limiter-flexible/types.d.ts', [/interface IRateLimiterOptions/]],
])('every option of %s has an equivalent, or an error names one', (_, path, heads) => {
  for (const option of members(path, heads)) {
    expect({ ...OTHER_LIBRARIES, ...FASTIFY_OPTIONS }).toHaveProperty(option)
  }
})

test('the reference of the middleware lists every option', () => {
  const page = textOf('docs/applications/node.md')
  for (const option of Object.keys(FASTIFY_OPTIONS)) {
    expect(page).toMatch(new RegExp(`^\\|[^|]*\`${option}\``, 'm'))
  }
})
