package httpapi

import (
	"context"
	"sync"
	"time"
)

// pullTimeout limits how long an agent may take to pull an image.
const pullTimeout = 6 * time.Hour

// pulls tracks the image pre-pulls in progress. They continue even if no client waits for them, since a large image
// takes longer than proxies keep a request open.
type pulls struct {
	ctx    context.Context
	mu     sync.Mutex
	active map[pullKey]*pull
}

type pullKey struct{ agent, image, containerizer string }

type pull struct {
	startedAt time.Time
	done      chan struct{}
	err       error // once ended is closed
}

// start runs a pull in the background, or returns the one already in progress for key.
func (p *pulls) start(key pullKey, do func(context.Context) error) *pull {
	p.mu.Lock()
	defer p.mu.Unlock()
	if entry := p.active[key]; entry != nil {
		return entry
	}
	entry := &pull{startedAt: time.Now(), done: make(chan struct{})}
	p.active[key] = entry
	go func() {
		ctx, cancel := context.WithTimeout(p.ctx, pullTimeout)
		defer cancel()
		entry.err = do(ctx)
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.active, key)
		close(entry.done)
	}()
	return entry
}
