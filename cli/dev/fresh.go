package dev

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
)

// statePatterns match the names of everything that Run creates in Options.Dir.
var statePatterns = []string{
	lockFile, "log", "cache", "examples", "journal", "journal-history.db*", "mesos", "outputs", "outputs-key",
	"repositories.json", "secrets.key",
	"hello.pex",                    // earlier versions copied it for root
	"check[0-9]*", ".secrets.key*", // temporary, but left by a process that was killed
}

func isState(name string) bool {
	return slices.ContainsFunc(statePatterns, func(pattern string) bool {
		matches, _ := path.Match(pattern, name)
		return matches
	})
}

// checkOnlyState returns an error if wipe would delete a file of the user. Call it before lock: in a directory without
// a lock file, even an entry named "examples" or "outputs" is the user's.
func (o *Options) checkOnlyState() error {
	entries, err := os.ReadDir(o.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	wasUsed := slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == lockFile })
	for _, e := range entries {
		if !wasUsed || !isState(e.Name()) {
			return fmt.Errorf("--fresh empties %s, but `perigee dev` did not create %s there, so nothing was deleted: "+
				"move your files elsewhere, or choose another --dir", o.Dir, e.Name())
		}
	}
	return nil
}
