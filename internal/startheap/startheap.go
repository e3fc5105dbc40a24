// Package startheap, when imported, postpones the command line's first garbage collection from a heap of 4 MB to one of
// 16 MB. Libraries allocate more than 4 MB before main, and most commands end before a collection is of any use.
package startheap

import (
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
)

// startGCPercent is GOGC until the first collection. The runtime scales its minimum heap by it.
const startGCPercent = 400

func init() {
	// Under other names, the program is an executor or one of its helpers, whose memory counts against a task's limit.
	isCommandLine := len(os.Args) > 0 && filepath.Base(os.Args[0]) == "perigee"
	if !isCommandLine || os.Getenv("GOGC") != "" {
		return
	}
	previous := debug.SetGCPercent(startGCPercent)
	garbage := new(*byte) // with a pointer, so that it shares its allocation with nothing
	runtime.AddCleanup(garbage, restoreGCPercent, previous)
}

// restoreGCPercent sets GOGC back, unless the program has chosen another value meanwhile.
func restoreGCPercent(previous int) {
	if current := debug.SetGCPercent(previous); current != startGCPercent {
		debug.SetGCPercent(current)
	}
}
