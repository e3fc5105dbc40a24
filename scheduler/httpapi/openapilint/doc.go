// Package openapilint has the test that lints the API's description. It is apart from the tests of package httpapi
// because those run with the race detector, which makes the linter several times as slow.
package openapilint
