/** The value that unsets an option. */
export const NONE = 'none'

/** Formats the value of an option for a flag. */
export function formatOption(value: unknown): string {
  if (value === null) return NONE
  if (!Array.isArray(value)) return String(value)
  return value.length === 0 ? NONE : value.join(',')
}

/** `keysMax` is `--keys-max`. */
export function flagName(name: string): string {
  return `--${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`
}

/** `keysMax` is `WEIR_KEYS_MAX`. */
export function variableName(name: string): string {
  return `WEIR_${name.replace(/[A-Z]/g, (letter) => `_${letter}`).toUpperCase()}`
}

/**
 * The value that a flag or variable means. Files of variables can have the line ends of Windows, and
 * Docker keeps the quotes in them.
 */
export function plainValue(text: string): string {
  return text.trim().replace(/^(["'])(.*)\1$/, '$2')
}
