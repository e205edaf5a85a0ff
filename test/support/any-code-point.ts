import * as fc from 'fast-check'

const CODE_POINTS = 0x11_0000
const FIRST_SURROGATE = 0xd800
const SURROGATES = 0x800

/**
 * A unit for `fc.string` with the same values as 'binary': each code point that is not a surrogate.
 * For 'binary', each process first fills a map with all of them, which takes more than a second.
 */
export const anyCodePoint = fc.nat(CODE_POINTS - SURROGATES - 1).map(
  (index) => String.fromCodePoint(index < FIRST_SURROGATE ? index : index + SURROGATES),
  // With the inverse, fast-check also tries its dangerous texts, such as `__proto__`.
  (text) => {
    if (typeof text !== 'string' || !/^\P{Surrogate}$/u.test(text)) throw new Error('no code point')
    const code = text.codePointAt(0) as number
    return code < FIRST_SURROGATE ? code : code - SURROGATES
  },
)
