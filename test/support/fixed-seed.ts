import fc from 'fast-check'

// Property tests get the same cases in every run. The nightly suite runs them with new seeds.
fc.configureGlobal({ seed: 1 })
