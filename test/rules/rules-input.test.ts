import { expect, expectTypeOf, test } from 'vitest'
import { parseRulesValue } from '../../src/rules/loading/load.ts'
import type { Rules } from '../../src/rules/rules-input.ts'
import type { RulesShape } from '../../src/rules/validation/schema.ts'

type Required<Value, Name extends keyof Value> = object extends Pick<Value, Name> ? '?' : ''
type Leaf<Value> = Value extends string
  ? string extends Value
    ? 'string'
    : `"${Value}"`
  : Value extends number
    ? 'number'
    : 'boolean'

/** One text for each place and each value that it can have, such as `.rules[].mode?: "off"`. */
type Places<Value, Path extends string = ''> = Value extends undefined
  ? never
  : Value extends readonly (infer Item)[]
    ? Places<Item, `${Path}[]`>
    : Value extends object
      ? {
          [Name in keyof Value & string]: Places<
            Value[Name],
            `${Path}.${string extends Name ? '*' : `${Name}${Required<Value, Name>}`}`
          >
        }[keyof Value & string]
      : `${Path}: ${Leaf<Value>}`

/** The schema has a pattern for the word `unlimited`. A program can leave out the version. */
type AsInProgram<Place> = Place extends `${infer Path}.limits${infer Mark extends '?' | ''}: string`
  ? `${Path}.limits${Mark}: "unlimited"`
  : Place extends '.version: number'
    ? '.version?: number'
    : Place

test('the types of rules have the same properties and words as the schema', () => {
  type OfSchema = AsInProgram<Places<RulesShape>>
  expectTypeOf<Exclude<Places<Rules>, OfSchema>>().toEqualTypeOf<never>()
  expectTypeOf<Exclude<OfSchema, Places<Rules>>>().toEqualTypeOf<never>()
  expectTypeOf<'.rules[].limits?[].opens?: "first-hit"'>().toExtend<OfSchema>()
})

test('a property that is undefined counts as absent, as the types say', () => {
  const limits = [{ rate: '1/s', burst: undefined, per: undefined }]
  const match = { path: undefined, host: 'example.com' }
  const rules: Rules = {
    version: undefined,
    tiers: undefined,
    rules: [{ name: 'api', limits, match, key: '{ip}', mode: undefined, tier: undefined }],
  }
  const { definitions } = parseRulesValue(JSON.parse(JSON.stringify(rules)))
  expect(parseRulesValue(rules).definitions).toEqual(definitions)
})
