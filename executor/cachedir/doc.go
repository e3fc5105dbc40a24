// Package cachedir guards the directories in an agent's cache that tasks use in place: unpacked artifacts and
// PEX_ROOTs. Operators and cleaners of old files may delete from the cache at any time. This package keeps cleaners
// away as far as they allow, and detects deletions. Its callers decide what to do about them. It also evicts the
// least recently used artifacts, PEX_ROOTs and executor programs.
package cachedir
