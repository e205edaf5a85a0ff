import { readdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'

// Reads what a build says about its components. Each list is sorted, with entries like `libp2p 2.10.0`.

interface Component {
  readonly name: string
  readonly version: string
}

const entryOf = ({ name, version }: Component) => `${name} ${version}`

/** The packages in a `THIRD-PARTY-LICENSES.txt`. */
export function licensedPackages(text: string): string[] {
  return [...new Set(text.match(/^(@[\w-]+\/)?[\w.-]+ \d+\.\d+\.\d+\S*$/gm))].sort()
}

/** The components in a CycloneDX file. @throws Error for another format. */
export function listedComponents(text: string): string[] {
  const { bomFormat, components } = JSON.parse(text)
  if (bomFormat !== 'CycloneDX') throw new Error(`the format is ${bomFormat}, not CycloneDX`)
  return components.map(entryOf).sort()
}

/** What a scanner finds in a folder `components`: in each `package.json`, and in `bom.json`. */
export function componentsIn(folder: string): { manifests: string[]; listed: string[] } {
  const read = (file: string) => readFileSync(join(folder, file), 'utf8')
  const manifests = readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((file) => basename(file) === 'package.json')
    .map((file) => entryOf(JSON.parse(read(file))))
  return { manifests: manifests.sort(), listed: listedComponents(read('bom.json')) }
}
