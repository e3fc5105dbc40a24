# The end-to-end tests of release a514cb2 that must fail with this version: see "Tests of releases" in CONTRIBUTING.md.

- test: e2e/browser TestUI_ShowsWhatNeedsAttention
  at: attention_test.go:39
  error: '"1 run of b1 failed: test=login" is not in'
  cause: text for people
  reason: The page leads with the root cause, as in "The command exited with status 1. 1 run of b1 failed."

- test: e2e/services TestDeploy_FromABuild
  at: build_test.go:71
  error: this repeats an earlier request with the same idempotency key
  cause: wrong result
  reason: A build that was repeated after a later deploy exited with 0, although the job did not run the build's version.
