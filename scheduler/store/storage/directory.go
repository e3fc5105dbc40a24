package storage

import "github.com/perigee-sched/perigee/scheduler/store/journal/file"

// HasDirectoryJournal reports whether Open would find a journal in the directory, or part of one, and so create none.
func (s *Storage) HasDirectoryJournal() bool { return !file.IsAbsent(s.config.Journal.Dir()) }
