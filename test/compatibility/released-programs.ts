import { declarationsOf } from './library-facts.ts'
import { compile } from './surface/compiler.ts'

const FILE = `${import.meta.dirname}/program.ts`
const DECLARATIONS = `${import.meta.dirname}/released.d.ts`

/**
 * Compiles a program against the declarations of the built package, and returns its errors.
 *
 * `library`: the list of a release. The program can use what that release exports from `weir/client`,
 * its interface `Client` as `ReleasedClient`, and `own`, an object that implements that interface.
 */
export function clientProgramErrors(library: string, program: string): string[] {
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
  return errorsOf(text)
}

/**
 * Like `clientProgramErrors`, but `Released` has all types as the release declares them. So a program
 * also notices new required fields in what its methods return.
 */
export function releasedTypesErrors(library: string, program: string): string[] {
  return errorsOf(
    `
    import type { JointNode, UsageNode, WeirNode } from 'weir'
    import type { Client, JointClient, UsageClient } from 'weir/client'
    import type { First as Released } from './released.js'
    ${program}`,
    { [DECLARATIONS]: declarationsOf(library.trimEnd().split('\n')) },
  )
}

function errorsOf(text: string, others: Readonly<Record<string, string>> = {}): string[] {
  return compile([FILE], { ...others, [FILE]: text }, ({ program: compiled }) => {
    const errors = [
      ...compiled.getSyntacticDiagnostics(FILE),
      ...compiled.getSemanticDiagnostics(FILE),
    ]
    return errors.map((error) => error.text)
  })
}
