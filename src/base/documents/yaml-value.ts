import type { Path, Problem } from './diagnostic.ts'

/**
 * One YAML 1.2 document as plain values, each with its position in the text. Aliases and tags are
 * rejected: they can hide huge or unexpected values. Never throws.
 */
export interface YamlDocument {
  readonly value: unknown
  /** Syntax errors. If there are any, `value` is undefined. */
  readonly errors: readonly Problem[]
  /** Repeated properties in a file for another program, which uses the last one. */
  readonly warnings?: readonly Problem[]
  locate(path: Path, at: 'key' | 'value'): TextPosition
  /**
   * The text of a single value or property name as written, without quotes: `2026.10` for the
   * number 2026.1. Undefined for lists and mappings.
   */
  textAt(path: Path, at: 'key' | 'value'): string | undefined
}

/** A value that a program or a server gives, without a text. */
export function createValueDocument(value: unknown): YamlDocument {
  const noPosition = { line: 0, column: 0 }
  return { value, errors: [], locate: () => noPosition, textAt: () => undefined }
}

export interface TextPosition {
  readonly line: number
  readonly column: number
}
