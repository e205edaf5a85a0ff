import type { TreeFile } from './tidy-rules.ts'

const LIMITER = 'src/core/limiter'

/** Calls that change a level, or the flags that say what it means. */
const WRITES = [
  /\b(?:setLevel|setBucket|setWindow|initialiseBucket)\((?!\s*\w+: )/g,
  /\b(?:set|clear)Flag\([^;\n]*\b(?:ACTING|ESTIMATED)\b/g,
  /\b(?:loweredLevels|ensureLoweredLevels\(\))\??\.(?:add|set|endShare)\(/g,
]

/** The two classes that store levels pass a write on. */
const STORAGE = new Map([
  [`${LIMITER}/store/key-store.ts`, 'limit.algorithm.setLevel(limit, this,'],
  [`${LIMITER}/store/lowered-levels.ts`, 'this.setLevel(key, index, limits,'],
])

/** Statements that set a level outside `level/` and the algorithms. */
export function strayLevelWriters(files: readonly TreeFile[]): string[] {
  const mayWrite = ({ path }: TreeFile) =>
    ['level', 'algorithms'].some((folder) => path.startsWith(`${LIMITER}/${folder}/`))
  return files
    .filter((file) => file.path.endsWith('.ts') && !mayWrite(file))
    .flatMap(({ path, text }) => {
      const stored = STORAGE.get(path)
      const rest = stored === undefined ? text : text.replace(stored, '')
      return WRITES.flatMap((write) => [...rest.matchAll(write)]).map(({ index }) => {
        const line = rest.slice(0, index).split('\n').length
        return `${path}:${line} sets a level: call the function for this event in ${LIMITER}/level/`
      })
    })
}
