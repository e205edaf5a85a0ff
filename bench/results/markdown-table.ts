/** The first `textColumns` are text, and the others are numbers. */
export function markdownTable(
  head: readonly string[],
  rows: readonly (readonly string[])[],
  textColumns = 1,
): string[] {
  const line = (cells: readonly string[]) => `| ${cells.join(' | ')} |`
  const alignments = head.map((_, at) => (at < textColumns ? '---' : '---:'))
  return [head, alignments, ...rows].map(line)
}
