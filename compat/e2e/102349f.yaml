# The end-to-end tests of release 102349f that must fail with this version: see "Tests of releases" in CONTRIBUTING.md.
