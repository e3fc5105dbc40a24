package daemon

import (
	"log/slog"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

// fileCheckInterval is the shortest interval between checks of the files for changes. They are checked only on
// use.
const fileCheckInterval = time.Second

// reloader is a value loaded from files. It is reloaded on use if the files have changed. If that fails,
// the old value stays.
type reloader[T any] struct {
	name  string // name in the log
	paths []string
	load  func() (T, error)
	now   func() time.Time
	log   *slog.Logger

	mu        sync.Mutex
	value     T
	err       error       // of the last load
	seen      []fileState // as of the last load, successful or not
	nextCheck time.Time   // time of the next check
}

// fileState distinguishes a file from its replacement.
type fileState struct {
	inode    uint64
	size     int64
	modified time.Time
}

// read loads the initial value.
func (w *reloader[T]) read() error {
	w.seen, w.nextCheck = w.statFiles(), w.now().Add(fileCheckInterval)
	value, err := w.load()
	if err != nil {
		return err
	}
	w.value = value
	return nil
}

// get returns the value, which may lag behind the files by fileCheckInterval.
func (w *reloader[T]) get() T {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := w.now()
	if now.Before(w.nextCheck) {
		return w.value
	}
	w.nextCheck = now.Add(fileCheckInterval)
	return w.reload()
}

// latest is like get, but always checks the files.
func (w *reloader[T]) latest() T {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.reload()
}

// reload loads the value if the files have changed. The caller holds mu.
func (w *reloader[T]) reload() T {
	seen := w.statFiles()
	if slices.Equal(seen, w.seen) {
		return w.value
	}
	w.seen = seen
	value, err := w.load()
	w.err = err
	if err != nil {
		w.log.Error(w.name+" changed but cannot be loaded; keeping the previous one", "error", err)
		return w.value
	}
	w.log.Info(w.name + " reloaded")
	w.value = value
	return value
}

// isStale reports whether the files have changed to something that cannot be loaded.
func (w *reloader[T]) isStale() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.err != nil
}

// statFiles returns the state of each file; the zero value stands for a file that cannot be accessed.
func (w *reloader[T]) statFiles() []fileState {
	all := make([]fileState, len(w.paths))
	for i, path := range w.paths {
		info, err := os.Stat(path)
		if err != nil {
			continue
		}
		all[i] = fileState{size: info.Size(), modified: info.ModTime()}
		if stat, ok := info.Sys().(*syscall.Stat_t); ok {
			all[i].inode = stat.Ino
		}
	}
	return all
}
