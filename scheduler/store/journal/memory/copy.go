package memory

import "slices"

// Copy returns a storage with the same content, like a copy of a directory.
func (s *Storage) Copy() *Storage {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &Storage{
		epoch: s.epoch, first: s.first, entries: slices.Clone(s.entries), snapshots: slices.Clone(s.snapshots),
	}
}
