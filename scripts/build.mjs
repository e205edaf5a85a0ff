// `npm run build`. npm runs it as `prepare`, too: before it packs or links this folder, and after it
// has cloned the repository as a dependency. Only then are missing packages installed.

import { bundle, bundled, compile, declare, install, installed, StepFailed } from './prepare.mjs'

const isInstalling = process.env.npm_lifecycle_event === 'prepare'
/** `npx weir` links this folder and shows no progress. The command needs no types, which take a minute. */
const isForNpx = isInstalling && process.env.npm_command === 'exec'
try {
  if (isInstalling) await install()
  else if (!installed()) {
    throw new StepFailed('weir: the dependencies are missing or outdated: run `npm ci` first', 1)
  }
  if (isForNpx) {
    if (!bundled()) await bundle()
  } else {
    await compile(...(isInstalling ? ['src'] : []))
    await bundle()
    await declare()
  }
} catch (error) {
  if (!(error instanceof StepFailed)) throw error
  console.error(error.message)
  process.exitCode = error.exitCode
}
