import { type Fact, inside, type Part, topPart } from './fact.ts'

/** Each declaration of the Go module with its package, and each field with its type. */
export function goFacts(lines: readonly string[]): Fact[] {
  let subpackage: readonly Part[] = []
  let owner: Fact = { text: '', parts: [] }
  return lines.flatMap((line) => {
    const text = line
      .replace(/\/\/.*/, '')
      .replace(/\s+/g, ' ')
      .trim()
    if (/^[)}]?$/.test(text)) return []
    if (line.startsWith(' ')) {
      const parts = inside(owner.parts, '.', text.replace(/[ ,(].*/, ''))
      return { text: `${owner.text} ${text}`, parts }
    }
    if (text.startsWith('module ')) return { text, parts: [topPart('go.mod')] }
    if (text.startsWith('package ')) subpackage = [topPart(text.replace('package ', ''))]
    const [, receiver, name] = /^(?:func|type|var) (?:\(\w+ \*?(\w+)\) )?(\w+)/.exec(text) ?? []
    const prefix = subpackage[0]?.name ?? 'weir'
    const top = [...subpackage, topPart(`${prefix}.${receiver ?? name ?? text.split(' ', 1)}`)]
    const parts = text.startsWith('package ') ? subpackage : top
    owner = {
      text: `${prefix}: ${text}`,
      parts: receiver === undefined ? parts : inside(parts, '.', `${name}`),
    }
    return owner
  })
}

/** Each class, member and parameter of the Python package. Optional keywords may be added. */
export function pythonFacts(lines: readonly string[]): Fact[] {
  let owner = topPart('')
  return lines.flatMap((line) => {
    const [, options] = /^options of the storage: (.*)/.exec(line) ?? []
    if (options !== undefined) {
      return options.split(', ').map((name) => {
        return { text: `storage option ${name}`, parts: inside([topPart('storage')], '.', name) }
      })
    }
    if (line.startsWith('package ')) return { text: line, parts: [topPart('pyproject.toml')] }
    const [, member] = /^ +(?:async )?(\w+)/.exec(line) ?? []
    if (member !== undefined) {
      // Quotes around an annotation do not change its type.
      const text = line.trim().replace(/^(\w+): '(.*)'$/, '$1: $2')
      return signatureFacts(`${owner.name} ${text}`, inside([owner], '.', member))
    }
    owner = topPart(/^(?:(?:async )?def |class )?(weir[\w.]*)/.exec(line)?.[1] ?? line)
    return signatureFacts(line, [owner])
  })
}

function signatureFacts(line: string, parts: readonly Part[]): Fact[] {
  const [, name, positional, keywords, result] =
    /^(.*?)\((.*?)(?:, \*, (.*))?\)(.*)$/.exec(line) ?? []
  if (keywords === undefined) return [{ text: line, parts }]
  const each = keywords.split(/, (?=\w+:)/)
  const required = each.filter((keyword) => !keyword.includes('='))
  return [
    { text: `${name}(${[positional, ...required].join(', ')})${result}`, parts },
    ...each.map((keyword) => {
      const word = keyword.replace(/:.*/, '')
      return { text: `${name} accepts ${keyword}`, parts: inside(parts, '.', word) }
    }),
  ]
}
