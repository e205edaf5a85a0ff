import { cpSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { runIn } from '../applications/install.ts'
import { noRelease, releaseFile } from '../support/installation/built-release.ts'
import { example, lineOf } from '../support/manual/page-examples.ts'
import { repository } from '../support/repository-copy.ts'
import { folderOfTest } from '../support/temporary-folder.ts'
import { installPython, noPython, PYTHON_PACKAGE, pythonWith } from './python-package.ts'

const COMMANDS = example('docs/applications/python.md', 'sh', './clients/python')

async function expectToInstall(requirement: string): Promise<void> {
  const { folder } = folderOfTest()
  await installPython(folder, requirement)
  await expectPackageIn(folder)
}

/** Runs a command of the manual in `cwd`, with a folder of the test as its target. */
async function expectCommandToInstall(command: string, cwd = repository): Promise<void> {
  const { folder } = folderOfTest()
  const target = join(folder, 'packages')
  await runIn(cwd, ['sh', '-ec', `python3 -m ${command} --target '${target}'`])
  await expectPackageIn(folder)
}

async function expectPackageIn(folder: string): Promise<void> {
  const program = 'import weir.asgi, weir.wsgi; print(weir.address_key("::1"))'
  expect(await runIn(folder, [...pythonWith(folder), '-c', program])).toBe('::/64\n')
  expect(readdirSync(join(folder, 'packages/weir'))).toContain('py.typed')
}

test('installs from a clone', async ({ skip }) => {
  skip(noPython !== undefined, noPython)
  await expectCommandToInstall(lineOf(COMMANDS, '/clients/python'))
})

test('installs from a copy of its folder', async ({ skip }) => {
  skip(noPython !== undefined, noPython)
  const { folder } = folderOfTest()
  cpSync(PYTHON_PACKAGE, join(folder, 'copy'), { recursive: true, verbatimSymlinks: true })
  await expectToInstall(join(folder, 'copy'))
})

test('installs from a git URL', async ({ skip }) => {
  skip(noPython !== undefined, noPython)
  const { folder } = folderOfTest()
  cpSync(PYTHON_PACKAGE, join(folder, 'clients/python'), {
    recursive: true,
    verbatimSymlinks: true,
  })
  const git = ['git', '-c', 'user.name=Test', '-c', 'user.email=test@example.com']
  for (const words of ['init', 'add .', 'commit --no-gpg-sign -m Add']) {
    await runIn(folder, [...git, ...words.split(' ')])
  }
  const command = example('docs/applications/python.md', 'sh', 'git+').trim()
  await expectCommandToInstall(command.replace(/https:[^#]+/, `file://${folder}`))
})

test('two builds give the same wheel, which installs', async ({ skip }) => {
  skip(noPython !== undefined, noPython)
  const build = async () => {
    const { folder } = folderOfTest()
    const program = `(await import('./scripts/release/wheel.mjs')).buildWheel(process.argv[1])`
    const words = [process.execPath, '--input-type=module', '-e', program, folder]
    await runIn(repository, words, { SOURCE_DATE_EPOCH: '1700000000' })
    return join(folder, readdirSync(folder)[0] as string)
  }
  const [first, second] = [await build(), await build()]
  expect(readFileSync(first).equals(readFileSync(second))).toBe(true)
  // The times of a checkout would also be equal in both.
  const program = `import sys, zipfile
print({file.date_time[:3] for file in zipfile.ZipFile(sys.argv[1]).infolist()})`
  expect(await runIn(repository, ['python3', '-c', program, first])).toBe('{(2023, 11, 14)}\n')
  await expectCommandToInstall(lineOf(COMMANDS, '.whl'), dirname(first))
})

test('the wheel in release/ or TEST_RELEASE installs', async ({ skip }) => {
  const reason = noRelease ?? noPython
  skip(reason !== undefined, reason)
  await expectToInstall(releaseFile(/\.whl$/))
})
