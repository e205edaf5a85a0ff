/** Says that a rule is not one of the adaptive ones, which are `known`. */
export function notAdaptiveText(rule: string, known: readonly string[]): string {
  return `there is no rule ${JSON.stringify(rule)} with adapt (known: ${known.join(', ') || 'none'})`
}
