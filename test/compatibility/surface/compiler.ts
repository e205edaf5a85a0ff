import { createFileSystemLayer } from 'typescript/fs'
import { API, type Printer, type Project } from 'typescript/sync'

const CONFIG = '/surface/tsconfig.json'

const COMPILER_OPTIONS = {
  module: 'nodenext',
  target: 'es2026',
  lib: ['es2026'],
  types: ['node'],
  strict: true,
}

/** Compiles declaration files, and passes the result to `read`. Those in `texts` need not exist. */
export function compile<Result>(
  files: readonly string[],
  texts: Readonly<Record<string, string>>,
  read: (project: Project, printer: Printer) => Result,
): Result {
  const config = JSON.stringify({ compilerOptions: COMPILER_OPTIONS, files })
  const fileSystem = createFileSystemLayer([[CONFIG, config], ...Object.entries(texts)])
  const api = new API({ cwd: import.meta.dirname })
  try {
    const project = api
      .createSnapshot({ openProjects: [CONFIG], fileSystem })
      .getConfiguredProject(CONFIG)
    if (project === undefined) throw new Error('the compiler has not opened the project')
    return read(project, api.printer)
  } finally {
    api.close()
  }
}
