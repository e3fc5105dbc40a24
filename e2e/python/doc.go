// Package python runs the tests of clients/python, which are written in Python. It starts a cluster of three schedulers
// with TLS and tokens, and describes it to them in environment variables.
package python
