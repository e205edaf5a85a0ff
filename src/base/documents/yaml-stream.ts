import { Composer, Parser } from 'yaml'
import type { Problem } from './diagnostic.ts'
import { withLineFeeds } from './text-encoding.ts'
import { createPlaces } from './text-places.ts'
import { type CreateErrorAt, findOffsetBelow, findSyntaxErrors } from './yaml-syntax.ts'

/** Protects the stack. The schemas of custom resources are much deeper than rules. */
const NESTING_MAX = 256

/** The values of all documents in a text for another program, also of those with errors. Never throws. */
export function parseYamlStream(written: string): {
  readonly values: readonly unknown[]
  readonly errors: readonly Problem[]
} {
  const text = withLineFeeds(written)
  const placeAt = createPlaces(text)
  const problemAt: CreateErrorAt = (offset, code, message) => {
    return { path: [], ...placeAt(offset), code, message }
  }
  const tokens = [...new Parser().parse(text)]
  const tooDeep = findOffsetBelow(tokens, NESTING_MAX)
  if (tooDeep !== undefined) {
    const message = `nested deeper than ${NESTING_MAX} levels: remove some levels`
    return { values: [], errors: [problemAt(tooDeep, 'nested_too_deep', message)] }
  }
  const composer = new Composer({ merge: true, uniqueKeys: false, logLevel: 'silent' })
  const documents = [...composer.compose(tokens)]
  const syntaxErrors = documents.flatMap(({ errors }) => errors)
  const errors = findSyntaxErrors(text, syntaxErrors, problemAt)
  const values = documents.map((document) => {
    try {
      return document.toJS()
    } catch {
      const message = 'an alias or a merge key of this document cannot be replaced: write it out'
      errors.push(problemAt(document.range[0], 'yaml_unsupported', message))
      return undefined
    }
  })
  return { values, errors }
}
