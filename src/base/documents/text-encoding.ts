/**
 * The encoding of a text that begins with ASCII. Windows writes UTF-16, usually with a byte-order
 * mark. Without one, UTF-16 is recognized by the zero in each character of ASCII.
 */
export function encodingOf(bytes: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  // Destructuring would create an iterator for the body of each check.
  const first = bytes[0]
  const second = bytes[1]
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'utf-16le'
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return 'utf-16be'
  return 'utf-8'
}

/** Some versions of Node read `windows-1252` as Latin-1, without € and ’, but not in streams. */
export function decodeWindows1252(bytes: Uint8Array): string {
  return new TextDecoder('windows-1252').decode(bytes, { stream: true })
}

/** Ends each line with LF that ends with CR alone, as on old Macs. All characters keep their offsets. */
export function withLineFeeds(text: string): string {
  return text.replace(/\r(?!\n)/g, '\n')
}
