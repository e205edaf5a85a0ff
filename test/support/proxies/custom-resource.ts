import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Ajv, type ValidateFunction } from 'ajv'
import { parseAllDocuments } from 'yaml'

/** Checks resources of a kind. `definitions`: manifests, one of which defines the kind. */
export function resourceValidator(kind: string, definitions: string): ValidateFunction {
  return new Ajv({ strict: false, validateFormats: false }).compile(schemaOf(kind, definitions))
}

/** The schema of a kind, changed so that unknown fields are errors. */
function schemaOf(kind: string, definitions: string): object {
  const text = definitions.split(/^---$/m).find((one) => one.includes(`    kind: ${kind}\n`)) ?? ''
  const { spec } = parseAllDocuments(text)[0]?.toJS() ?? {}
  const { openAPIV3Schema } = spec.versions[0].schema
  return JSON.parse(JSON.stringify(openAPIV3Schema), (name, value) => {
    // Only Go knows this flag in an expression.
    if (name === 'pattern' && typeof value === 'string' && value.includes('(?i)')) return undefined
    // A flag in the JSON Schema of Kubernetes, and a number in newer ones.
    if (name === 'exclusiveMaximum') return undefined
    return value?.type === 'object' && 'properties' in value
      ? { ...value, additionalProperties: false }
      : value
  })
}

/** A file of a Go module, such as `example.org/module@v1.2.3`, or why there is none. */
export function readModuleFile(module: string, path: string): { text: string } | { error: string } {
  const { error, stdout } = spawnSync('go', ['mod', 'download', '-json', module], {
    encoding: 'utf8',
  })
  if (error !== undefined) return { error: error.message }
  const { Dir: folder, Error: reason } = JSON.parse(stdout)
  return reason === undefined
    ? { text: readFileSync(join(folder, path), 'utf8') }
    : { error: reason }
}
