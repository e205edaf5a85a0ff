/** Control and invisible characters, line ends, and marks that change the direction of text. */
const UNPRINTABLE = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}\u00ad\u200b\u2060\ufeff]/gu

/**
 * Makes one line of a text. Texts of users could control the terminal, or look like another text, so
 * such characters are escaped as in JSON. JSON keeps its values.
 */
export function printable(text: string): string {
  return text.replace(UNPRINTABLE, (character) => {
    return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
  })
}
