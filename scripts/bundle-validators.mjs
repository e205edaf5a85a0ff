// Compiles the validators of rules and checks, so that a node need not do it at each start.

import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Ajv } from 'ajv'
import standaloneCode from 'ajv/dist/standalone/index.js'
import { build } from 'rolldown'

const SOURCES = ['src/rules/validation/validators.ts', 'src/protocols/http/client-validators.ts']

/** A plugin that replaces `SOURCES` by the compiled validators. */
export function compiledValidators(options) {
  // Throws if a file has moved. Otherwise nodes would only start more slowly.
  for (const source of SOURCES) statSync(join(options.cwd, source))
  const codes = new Map()
  const handler = (path) => {
    if (!codes.has(path)) codes.set(path, compile(options, path))
    return codes.get(path)
  }
  return {
    name: 'validators',
    load: { filter: { id: SOURCES.map((source) => new RegExp(`/${source}$`)) }, handler },
  }
}

async function compile(options, path) {
  const { OPTIONS, SCHEMAS } = await load(options, path)
  const ajv = new Ajv({ ...OPTIONS, code: { source: true, esm: true } })
  const names = Object.keys(SCHEMAS)
  for (const name of names) ajv.addSchema(SCHEMAS[name], name)
  const functions = standaloneCode.default(ajv, Object.fromEntries(names.map((it) => [it, it])))
  const code = functions.replace(/const (\w+) = require\((".*?")\)\.default;/g, (_, name, path) => {
    return `import ${name}Module from ${path.replace(/"$/, '.js"')};const ${name} = ${name}Module.default;`
  })
  const table = `const validators = { ${names.join(', ')} };`
  const lookup = 'export const validatorOf = (name) => validators[name];'
  return `${code}\n${table}\n${lookup}`
}

/** What the file exports. */
async function load(options, path) {
  const { output } = await build({ ...options, input: path, output: { codeSplitting: false } })
  const folder = mkdtempSync(join(tmpdir(), 'weir-validators-'))
  try {
    const file = join(folder, 'validators.mjs')
    writeFileSync(file, output[0].code)
    return await import(pathToFileURL(file).href)
  } finally {
    rmSync(folder, { recursive: true })
  }
}
