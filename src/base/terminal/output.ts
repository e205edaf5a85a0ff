/** Output formats: one line of JSON for programs, or a table for people. */
export const OUTPUT_FORMATS = ['json', 'table'] as const
export type OutputFormat = (typeof OUTPUT_FORMATS)[number]

/** The lines of a text from commander. Its errors repeat arguments, which can have line ends. */
export function commanderLines(text: string): readonly string[] {
  const isError = text.startsWith('error: ')
  return text.trimEnd().split(isError ? /\n(?=\(Did you mean )/ : '\n')
}
