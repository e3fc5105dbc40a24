# The end-to-end tests of release a514cb2 that must fail with this version: see "Tests of releases" in CONTRIBUTING.md.
