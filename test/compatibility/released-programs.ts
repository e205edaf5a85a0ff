import { declarationsOf } from './library-facts.ts'
import { compile } from './surface/compiler.ts'

/** It is compiled against the declarations of the built package. */
export interface Program {
  readonly text: string
  /** What it can import from `./released.js`. */
  readonly declarations?: string
}

/**
 * `library`: the list of a release. The program can use what that release exports from `weir/client`,
 * its interface `Client` as `ReleasedClient`, and `own`, an object that implements that interface.
 */
export function clientProgram(library: string, program: string): Program {
  const names = Array.from(library.matchAll(/^export weir\/client (\w+):/gm), ([, name]) => name)
  const [members] = /(?<=^interface Client )\{$.*?^\}$/ms.exec(library) ?? []
  if (members === undefined) throw new Error('the list does not declare Client')
  const text = `
    import { ${names.join(', ')} } from 'weir/client'
    import * as express from 'weir/express'
    import * as fastify from 'weir/fastify'
    interface ReleasedClient ${members}
    declare const own: ReleasedClient
    ${program}`
  return { text }
}

/**
 * Like `clientProgram`, but `Released` has all types as the release declares them. So a program
 * also notices new required fields in what its methods return.
 */
export function releasedTypesProgram(library: string, program: string): Program {
  const text = `
    import type { JointNode, UsageNode, WeirNode } from 'weir'
    import type { Client, JointClient, UsageClient } from 'weir/client'
    import type { First as Released } from './released.js'
    ${program}`
  return { text, declarations: declarationsOf(library.trimEnd().split('\n')) }
}

/**
 * Collects programs, and compiles all of them when the errors of one are needed. Reading the types of Node
 * and of the package takes much longer than a program.
 */
export class Programs {
  readonly #files: string[] = []
  readonly #texts: Record<string, string> = {}
  #errors: ReadonlyMap<string, string[]> | undefined

  /** Call it before the first test runs. The result returns the errors of the program. */
  add({ text, declarations }: Program): () => string[] | undefined {
    const name = `program-${this.#files.length}`
    const file = `${import.meta.dirname}/${name}.ts`
    this.#files.push(file)
    this.#texts[file] = text.replace('./released.js', `./${name}-released.js`)
    if (declarations !== undefined)
      this.#texts[`${import.meta.dirname}/${name}-released.d.ts`] = declarations
    return () => {
      this.#errors ??= this.#compile()
      return this.#errors.get(file)
    }
  }

  #compile(): ReadonlyMap<string, string[]> {
    return compile(this.#files, this.#texts, ({ program }) => {
      const errorsOf = (file: string) =>
        [...program.getSyntacticDiagnostics(file), ...program.getSemanticDiagnostics(file)].map(
          (error) => error.text,
        )
      return new Map(this.#files.map((file) => [file, errorsOf(file)]))
    })
  }
}
