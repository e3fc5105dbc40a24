package daemon

import (
	"context"
	"slices"
	"sync"

	"github.com/perigee-sched/perigee/api"
)

// formerPeers has what the schedulers that the journal names have seen. An older ZooKeeper rejects clients that have
// seen newer data, so those that matter most cannot tell through the election.
type formerPeers struct {
	asked chan struct{} // closed when the election need not wait for them

	mu   sync.Mutex
	seen []api.SeenEntry
}

func (f *formerPeers) seenEntries() []api.SeenEntry {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.seen)
}

func (f *formerPeers) awaitAsked(ctx context.Context) {
	select {
	case <-f.asked:
	case <-ctx.Done():
	}
}
