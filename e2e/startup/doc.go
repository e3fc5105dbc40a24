// Package startup measures what every command pays before it begins its work.
package startup
