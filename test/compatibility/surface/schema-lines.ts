/** The part of JSON Schema that the product uses. */
export interface Schema {
  readonly $ref?: string
  readonly type?: string | readonly string[]
  readonly required?: readonly string[]
  readonly properties?: Readonly<Record<string, Schema | boolean>>
  readonly additionalProperties?: Schema | boolean
  readonly patternProperties?: Readonly<Record<string, Schema | boolean>>
  readonly items?: Schema | boolean
  readonly [keyword: string]: unknown
}

const VALUES = [
  ...['const', 'enum', 'default', 'minimum', 'maximum', 'exclusiveMinimum', 'minLength'],
  ...['maxLength', 'minItems', 'maxItems', 'minProperties', 'maxProperties', 'pattern'],
  ...['uniqueItems', 'format'],
]

/** Writes each property on one line. `!` means required, `closed` means no other properties. */
export function schemaLines(schema: Schema | boolean, path: string, isRequired = false): string[] {
  const place = isRequired ? `${path}!` : path
  if (typeof schema === 'boolean') return [`${path}: ${schema}`]
  if (schema.$ref !== undefined) return [`${place}: -> ${schema.$ref.split('/').at(-1)}`]
  const { type = [], additionalProperties } = schema
  const words = [
    [type].flat().join('|'),
    ...VALUES.filter((word) => word in schema).map((word) => `${word}=${written(schema[word])}`),
    additionalProperties === false ? 'closed' : '',
  ].filter((word) => word !== '')
  return [...(words.length === 0 ? [] : [`${place}: ${words.join(' ')}`]), ...within(schema, path)]
}

function within(schema: Schema, path: string): string[] {
  const { required = [], properties = {}, additionalProperties, patternProperties = {} } = schema
  const names = Object.keys(properties).sort()
  const lines = names.flatMap((name) =>
    schemaLines(properties[name] ?? true, `${path}.${name}`, required.includes(name)),
  )
  for (const name of required) if (!names.includes(name)) lines.push(`${path}.${name}!: required`)
  if (typeof additionalProperties === 'object') {
    lines.push(...schemaLines(additionalProperties, `${path}.*`))
  }
  for (const [pattern, value] of Object.entries(patternProperties)) {
    // Both patterns stand for any name.
    const name = pattern === String.raw`^[\s\S]*$` ? '^.*$' : pattern
    lines.push(...schemaLines(value, `${path}./${name}/`))
  }
  if (typeof schema.items === 'object') lines.push(...schemaLines(schema.items, `${path}[]`))
  for (const word of ['anyOf', 'oneOf', 'allOf']) {
    const branches = (schema[word] ?? []) as readonly Schema[]
    for (const [index, branch] of branches.entries()) {
      lines.push(...schemaLines(branch, `${path}<${word}${index}>`))
    }
  }
  for (const word of ['if', 'then', 'else', 'not']) {
    if (word in schema) lines.push(...schemaLines(schema[word] as Schema, `${path}<${word}>`))
  }
  return lines
}

function written(value: unknown): string {
  if (!Array.isArray(value)) return JSON.stringify(value)
  return `[${value.map((item) => JSON.stringify(item)).join(', ')}]`
}
