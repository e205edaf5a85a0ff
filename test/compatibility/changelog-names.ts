import type { Change } from './facts.ts'

/** The newest section of a changelog, with single spaces in place of its line breaks. */
export function newestSection(changelog: string): string {
  return (changelog.split(/^## /m)[1] ?? '').replace(/\s+/g, ' ')
}

/** Says what to write for each change whose name does not stand in backticks of its own in the newest section. */
export function unnamedChanges(changes: readonly Change[], changelog: string): string[] {
  const named = new Set(newestSection(changelog).match(/`[^`]+`/g))
  return changes
    .filter(({ name }) => !named.has(`\`${name}\``))
    .map(({ name, isRemoved, facts: [first, ...others] }) => {
      const lost = others.length === 0 ? first : `${first}, and ${others.length} more`
      return `${name} is ${isRemoved ? 'removed' : 'changed'} (lost: ${lost}). Restore it, or write \`${name}\` and the upgrade step into the newest section of CHANGELOG.md`
    })
}
