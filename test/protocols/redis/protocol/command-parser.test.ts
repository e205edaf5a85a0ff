import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { CommandParser } from '../../../../src/protocols/redis/protocol/command-parser.ts'
import { encodeCommand } from '../../../../src/protocols/redis/protocol/inline-command.ts'
import { COMMAND_BYTES_MAX, WORDS_MAX } from '../../../../src/protocols/redis/resource-limits.ts'
import { anyCodePoint } from '../../../support/any-code-point.ts'
import { processorMs } from '../../../support/processor-time.ts'

/** Reads everything that is complete: the words of each command, and the error that ends them. */
function readAll(parser: CommandParser): (readonly string[] | string)[] {
  const found: (readonly string[] | string)[] = []
  for (;;) {
    const result = parser.next()
    if (result === 'incomplete') return found
    if (result !== 'command') return [...found, result.error]
    found.push(Array.from({ length: parser.wordCount }, (_, word) => parser.bytes(word)))
  }
}

function read(...chunks: readonly string[]) {
  const parser = new CommandParser()
  return chunks.flatMap((chunk) => {
    parser.push(Buffer.from(chunk, 'latin1'))
    return readAll(parser)
  })
}

function parserOf(...words: readonly string[]): CommandParser {
  const parser = new CommandParser()
  parser.push(encodeCommand(words))
  expect(parser.next()).toBe('command')
  return parser
}

test('reads the same commands however their bytes are split', async () => {
  const word = fc.string({ unit: anyCodePoint }).map((text) => Buffer.from(text).toString('latin1'))
  const commands = fc.array(fc.array(word, { minLength: 1, maxLength: 8 }), { maxLength: 8 })
  await fc.assert(
    fc.property(commands, fc.array(fc.nat()), (sent, cuts) => {
      const bytes = Buffer.concat(sent.map(encodeCommand)).toString('latin1')
      const places = [0, ...cuts.map((cut) => cut % (bytes.length + 1)), bytes.length]
      places.sort((one, other) => one - other)
      const chunks = places.map((from, index) => bytes.slice(from, places[index + 1]))
      expect(read(...chunks)).toEqual(sent)
    }),
  )
})

test('reads typed commands, also between others', () => {
  const lines = 'PING\r\n\r\n  echo "a b" \'c "d"\' "e \\" \\\\"\n*1\r\n$4\r\nQUIT\r\n \nPING\n'
  expect(read(lines)).toEqual([['PING'], ['echo', 'a b', 'c "d"', 'e " \\'], ['QUIT'], ['PING']])
  expect(read('PI', 'NG', '\r', '\n')).toEqual([['PING']])
})

test.each([
  [String.raw`"a\x41\xfF\n\r\t\b\a\"\\\q"`, 'aA\xff\n\r\t\b\x07"\\q'],
  [String.raw`"\x4 \xzz \X41"`, 'x4 xzz X41'],
  [String.raw`'a\x41\n\'b'`, String.raw`a\x41\n'b`],
  [String.raw`a\x41`, String.raw`a\x41`],
  [`a"b c"`, 'ab c'],
  [`a'b c'`, 'ab c'],
  ['voil\xc3\xa0', 'voil\xc3\xa0'],
  ["''", ''],
])('reads the typed word %s like Redis', (typed, word) => {
  expect(read(`ECHO ${typed}\r\n`)).toEqual([['ECHO', word]])
})

test('ignores empty commands', () => {
  expect(read('*0\r\n*1\r\n$0\r\n\r\n')).toEqual([['']])
})

test.each([
  ['*x\r\n', 'the number of words is not valid'],
  ['*-1\r\n', 'the number of words is not valid'],
  [`*1${'0'.repeat(15)}\r\n`, 'the number of words is not valid'],
  ['*\r\n', 'the number of words is not valid'],
  ['*1\rx', 'the number of words is not valid'],
  [`*${WORDS_MAX + 1}\r\n`, `a command has at most ${WORDS_MAX} words`],
  [`${'a '.repeat(WORDS_MAX + 1)}\n`, `a command has at most ${WORDS_MAX} words`],
  ['*1\r\nPING\r\n', 'a word does not begin with "$" and its length'],
  ['*1\r\n$-1\r\n', 'the length of a word is not valid'],
  ['*1\r\n$3\r\nPING\r\n', 'a word does not have the length that is given before it'],
  [`*1\r\n$${COMMAND_BYTES_MAX}\r\n`, `a command has at most ${COMMAND_BYTES_MAX} bytes`],
  ['x'.repeat(COMMAND_BYTES_MAX + 1), `a command has at most ${COMMAND_BYTES_MAX} bytes`],
  ['echo "a\n', 'a quote is not closed'],
  ['echo a"b"c\n', 'a quote is not closed'],
  ["echo it\\'s\n", 'a quote is not closed'],
  ["echo 'b\\\\'\n", 'a quote is not closed'],
])('refuses %#', (bytes, error) => {
  expect(read(bytes)).toEqual([error])
})

test('refuses a long line of quotes at once', async () => {
  const ms = await processorMs(() => {
    expect(read(`"${'\\"'.repeat(COMMAND_BYTES_MAX / 2 - 1)}\n`)).toEqual(['a quote is not closed'])
  })
  expect(ms).toBeLessThan(100)
})

describe('the words of a command', () => {
  test('are compared in any case', () => {
    const parser = parserOf('Cl.Throttle', 'PIN')
    expect(parser.isWord(0, 'CL.THROTTLE')).toBe(true)
    expect(parser.isWord(0, 'CL.THROTTLF')).toBe(false)
    expect(parser.isWord(1, 'PING')).toBe(false)
  })

  test.each([
    ['0', 0],
    ['-12', -12],
    ['007', 7],
    ['999999999999999', 999_999_999_999_999],
    ['1000000000000000', undefined],
    ['', undefined],
    ['-', undefined],
    ['1.5', undefined],
    [' 1', undefined],
    ['1e3', undefined],
  ])('%j as an integer is %j', (text, value) => {
    expect(parserOf(text).integer(0)).toBe(value)
  })

  test('are text that keeps bytes which are not UTF-8', () => {
    const inUtf8 = (text: string) => Buffer.from(text).toString('latin1')
    expect(parserOf(inUtf8('münchen 🚦')).text(0)).toBe('münchen 🚦')
    expect(parserOf(inUtf8('\ufffd')).text(0)).toBe('\ufffd')
    expect(parserOf('m\xfcnchen').text(0)).toBe('m\udcfcnchen')
  })

  test('can be kept and read again', () => {
    const parser = parserOf('CL.THROTTLE', 'ann', '15', '30', '60')
    const [sequence, copy] = [parser.sequence(2, 4), parser.copy()]
    parser.push(Buffer.concat([encodeCommand(['x', 'y', '15', '30', '60', '2']), copy]))
    expect(parser.next()).toBe('command')
    expect(parser.sequence(2, 4)).toBe(sequence)
    expect(readAll(parser)).toEqual([['CL.THROTTLE', 'ann', '15', '30', '60']])
  })
})
