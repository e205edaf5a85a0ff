import { type Node, SyntaxKind } from 'typescript/ast'
import * as is from 'typescript/ast/is'
import { type Symbol as Name, type Printer, SymbolFlags } from 'typescript/sync'
import { compile } from './compiler.ts'
import { ENTRY_POINTS } from './product.ts'

/** Everything else that has a name, such as a parameter, is a part of these. */
const KINDS = [
  SyntaxKind.InterfaceDeclaration,
  SyntaxKind.TypeAliasDeclaration,
  SyntaxKind.ClassDeclaration,
  SyntaxKind.FunctionDeclaration,
  SyntaxKind.VariableDeclaration,
]
/** Packages declare their types elsewhere. */
const OWN_FILE = /\/dist\/types\/(?!node_modules\/)/

/** Lists what programs can import, and every declaration that it uses. */
export function library(): string[] {
  const files = ENTRY_POINTS.flatMap(({ types = [] }) => types)
  return compile(files, {}, ({ program, checker }, printer) => {
    /** By the id of the symbol, in the order of the entry points. */
    const reached = new Map<number, { readonly name: string; readonly lines: readonly string[] }>()
    const reach = (found: Name) => {
      const symbol = found.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(found) : found
      const nodes = symbol.declarations
        .filter(({ kind, path }) => KINDS.includes(kind) && OWN_FILE.test(path))
        .flatMap((declaration) => declaration.resolve() ?? [])
      if (nodes.length > 0 && !reached.has(symbol.id)) {
        const lines = nodes.flatMap((node) => declarationLines(node, printer))
        reached.set(symbol.id, { name: symbol.name, lines })
        nodes.forEach(reachNames)
      }
      return reached.get(symbol.id)
    }
    const reachNames = (node: Node) => {
      const symbol = is.isIdentifier(node) && checker.getSymbolAtLocation(node)
      if (symbol) reach(symbol)
      node.forEachChild(reachNames)
    }
    const exports = ENTRY_POINTS.flatMap(({ path, types, file }) => {
      const source = types === undefined ? undefined : program.getSourceFile(types)
      const module = source && checker.getSymbolAtLocation(source)
      if (module === undefined) return `export ${path} = ${file}`
      const entry = `weir${path.slice(1)}`
      const names = checker.getExportsOfModule(module).map((symbol) => {
        const { name, lines } = reach(symbol) ?? { name: symbol.name, lines: ['?'] }
        const alias = name === symbol.name ? '' : ` = ${name}`
        return `export ${entry} ${symbol.name}: ${lines[0]?.split(' ', 1)}${alias}`
      })
      const augmented = source?.statements.filter(is.isModuleDeclaration) ?? []
      return [
        ...names.sort(),
        ...augmented.map((node) => `augment ${entry} ${print(node, printer)}`),
      ]
    })
    const sorted = [...reached.values()].sort(
      (a, b) => Number(a.name > b.name) - Number(a.name < b.name),
    )
    return [...exports, '', ...sorted.flatMap(({ lines }) => lines)]
  })
}

/** Writes each member on its own line, so that a difference shows it. */
function declarationLines(node: Node, printer: Printer): string[] {
  const text = print(node, printer)
  if (is.isVariableDeclaration(node)) return [`const ${text};`]
  if (!is.isInterfaceDeclaration(node) && !is.isClassDeclaration(node)) return [text]
  const members = [...node.members].map((member) => print(member, printer))
  const visible = members.filter((member) => !/^(#private|private )/.test(member))
  return [text.slice(0, text.indexOf('{') + 1), ...visible.map((member) => `  ${member}`), '}']
}

/** On one line, without comments. */
function print(node: Node, printer: Printer): string {
  const text = printer.printNode(node).replace(/\s+/g, ' ')
  return text.replace(/^(?:(?:export|default|declare) )+|(?<=\[) | (?=\])/g, '')
}
