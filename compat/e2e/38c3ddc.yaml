# The end-to-end tests of release 38c3ddc that must fail with this version: see "Tests of releases" in CONTRIBUTING.md.
