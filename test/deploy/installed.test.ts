import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { expect, test } from 'vitest'
import { parse } from 'yaml'
import { folderOfTest } from '../support/temporary-folder.ts'
import { readRepositoryFile } from './read-file.ts'

const PACKAGED = readRepositoryFile('deploy/packages/weir.yaml')
const onLinux = test.runIf(process.platform === 'linux')

/** Runs the script of the packages in a folder, without its commands that change the system. */
function optionsAfter(step: 'installation' | 'update', options: string): string {
  const folder = folderOfTest()
  const file = folder.write('weir.yaml', options)
  if (step === 'update') folder.write('secret.key', '')
  const script = readRepositoryFile('deploy/packages/installed.sh')
    .replaceAll('/etc/weir', dirname(file))
    .replace(/systemd-sysusers|systemctl|chown|weir keygen/g, 'true')
  execFileSync('sh', ['-c', script])
  return readFileSync(file, 'utf8')
}

onLinux('a new installation waits for its seeds, as the checklist demands', () => {
  const options = parse(optionsAfter('installation', PACKAGED))
  expect(options).toEqual({ ...parse(PACKAGED), waitForSeeds: true })
})

onLinux('an update keeps the options', () => {
  expect(optionsAfter('update', PACKAGED)).toBe(PACKAGED)
})

onLinux("a new installation keeps the administrator's choice", () => {
  const options = `${PACKAGED}waitForSeeds: false\n`
  expect(optionsAfter('installation', options)).toBe(options)
})
