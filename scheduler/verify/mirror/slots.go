package mirror

import (
	"context"
	"sync"
)

// slots is a set of named semaphores, each of which exists only while it is used.
type slots struct {
	mu     sync.Mutex
	byName map[string]*semaphore
}

type semaphore struct {
	held  chan struct{}
	users int // holders and waiters
}

// with calls f once fewer than limit calls with the same name are running.
func (s *slots) with(ctx context.Context, name string, limit int, f func() error) error {
	sem := s.enter(name, limit)
	defer s.leave(name, sem)
	select {
	case sem.held <- struct{}{}:
		defer func() { <-sem.held }()
		return f()
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *slots) enter(name string, limit int) *semaphore {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byName == nil {
		s.byName = map[string]*semaphore{}
	}
	if s.byName[name] == nil {
		s.byName[name] = &semaphore{held: make(chan struct{}, limit)}
	}
	s.byName[name].users++
	return s.byName[name]
}

func (s *slots) leave(name string, sem *semaphore) {
	s.mu.Lock()
	defer s.mu.Unlock()
	sem.users--
	if sem.users == 0 {
		delete(s.byName, name)
	}
}
