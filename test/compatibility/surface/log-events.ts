import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseSync, Visitor } from 'rolldown/utils'
import { COMMAND } from './product.ts'

const IMPORT = /\b(?:from|import)\s*\(?\s*["'](\.[^"']+\.m?js)["']/g
const LEVEL = /\.(trace|debug|info|warn|error|fatal)\(\s*$/

/** Lists each log event with its level and fields, as written in the compiled command and library. */
export function logEvents(): string[] {
  const lines = new Set<string>()
  for (const text of modulesFrom([COMMAND, join(COMMAND, '../index.js')])) {
    if (!text.includes('event: ')) continue
    const visitor = new Visitor({
      ObjectExpression({ start, properties }) {
        const [event = '', ...fields] = properties.map((it) => text.slice(it.start, it.end))
        if (!event.startsWith('event: ')) return
        const [, level = 'level?'] = LEVEL.exec(text.slice(start - 20, start)) ?? []
        // The name of a field, or of the object whose fields are spread.
        const names = fields.map((field) => field.replace(/^\.\.\.|[:$].*/gs, '')).sort()
        const words = [level, ...new Set(names)].join(' ')
        for (const [, name] of event.matchAll(/["']([a-z_]+)["']/g)) lines.add(`${name} ${words}`)
      },
    })
    visitor.visit(parseSync('module.js', text).program)
  }
  return [...lines].sort()
}

/**
 * Reads modules and all their imports except packages. Comments can name files that do not exist.
 */
function modulesFrom(entries: readonly string[]): Iterable<string> {
  const texts = new Map(entries.map((entry) => [entry, '']))
  for (const path of texts.keys()) {
    const text = readFileSync(path, 'utf8')
    texts.set(path, text)
    for (const [, specifier = ''] of text.matchAll(IMPORT)) {
      const target = join(path, '..', specifier)
      if (!texts.has(target) && existsSync(target)) texts.set(target, '')
    }
  }
  return texts.values()
}
