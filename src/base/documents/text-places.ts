import { LineCounter } from 'yaml'
import type { TextPosition } from './yaml-value.ts'

/** Returns a function that finds the line and column of an offset in `text`. */
export function createPlaces(text: string): (offset: number) => TextPosition {
  const lines = new LineCounter()
  lines.addNewLine(0)
  for (let at = text.indexOf('\n'); at >= 0; at = text.indexOf('\n', at + 1))
    lines.addNewLine(at + 1)
  return (offset) => {
    const { line, col } = lines.linePos(offset)
    return { line: Math.max(1, line), column: Math.max(1, col) }
  }
}
