/**
 * Returns the form in which a value that selects something in the rules is compared, such as the
 * name of a tier. Spaces at the ends, case and Unicode composition make no difference: `Pro`,
 * `PRO` and ` pro ` are all `pro`. Keys are never folded.
 */
export function foldSelector(text: string): string {
  return text.trim().toLowerCase().normalize('NFC')
}
