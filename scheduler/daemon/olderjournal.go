package daemon

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
	"github.com/perigee-sched/perigee/scheduler/store/restore"
)

// acceptJournal implements engine.Options.Accept.
func acceptJournal(a engine.Acceptance) (*record.Entry, api.AcceptedJournal, error) {
	return restore.Accept(restore.Acceptance{
		Journal: stateOf(a.Journal), Memory: stateOf(a.Memory), Seen: a.Seen,
		MadeAt: a.WrittenAt, At: a.Now, By: a.Actor, Audit: a.Audit,
	})
}

func stateOf(v *engine.View) *contents.State {
	s := &contents.State{Index: v.Index, Epoch: v.Epoch}
	for key, value := range v.Records("") {
		s.Put(key, slices.Clone(value))
	}
	return s
}

// continuity returns what this scheduler publishes, so that its peers can recognize an older journal.
func (p *process) continuity() ([]api.SeenEntry, *api.OlderJournal) {
	e := p.engineRef.Load()
	if e == nil {
		return nil, nil
	}
	return e.Seen(), e.Refusal()
}

const (
	// firstResponseWait is how long a new scheduler waits for former peers. A live one responds much sooner, and
	// a later response still ends a leadership.
	firstResponseWait = 250 * time.Millisecond
	// Former peers that do not respond are asked formerPeerAttempts times.
	formerPeerInterval = 2 * time.Second
	formerPeerAttempts = 300
)

// askFormerPeers asks each of them until it has responded once. From then on, it is in the election or has nothing new.
func (p *process) askFormerPeers(ctx context.Context) error {
	f := &p.formerPeers
	v, err := p.engine.Await(ctx, func(v *engine.View) bool { return v.Loaded })
	if err == nil && p.engine.Standby() {
		proceed := sync.OnceFunc(func() { close(f.asked) })
		defer time.AfterFunc(firstResponseWait, proceed).Stop()
		var tried, finished sync.WaitGroup
		for _, address := range p.formerAddresses(v) {
			tried.Add(1)
			finished.Go(func() { p.askFormerPeer(ctx, address, sync.OnceFunc(tried.Done)) })
		}
		tried.Wait()
		proceed()
		finished.Wait()
	}
	<-ctx.Done()
	return nil
}

func (p *process) askFormerPeer(ctx context.Context, address string, tried func()) {
	defer tried()
	for range formerPeerAttempts {
		if status, err := p.api.PeerStatus(ctx, address); err == nil {
			f := &p.formerPeers
			f.mu.Lock()
			defer f.mu.Unlock()
			f.seen = append(f.seen, status.Seen...)
			return
		}
		tried()
		if retry.Sleep(ctx, formerPeerInterval) != nil {
			return
		}
	}
}

// formerAddresses returns the other schedulers that a state names.
func (p *process) formerAddresses(v *engine.View) []string {
	addresses := map[string]bool{v.Leader().GetAddress(): true}
	for r := range v.Recorders {
		addresses[r.Address] = true
	}
	for _, other := range []string{"", p.url, engine.SharedHistory} {
		delete(addresses, other)
	}
	return slices.Sorted(maps.Keys(addresses))
}

// startupPollInterval is how often awaitStarted checks the conditions that have no notification.
const startupPollInterval = time.Second

// awaitStarted waits until a scheduler leads, or until it is known why none can. A supervisor that took the latter for
// a failed start would restart the scheduler, which helps neither an older journal nor a full disk.
func (p *process) awaitStarted(ctx context.Context) error {
	for {
		pollCtx, cancel := context.WithTimeout(ctx, startupPollInterval)
		err := p.engine.AwaitLeader(pollCtx, "")
		cancel()
		if err == nil || ctx.Err() != nil {
			return err
		}
		if s := p.engine.Status(); s.OlderJournal != nil || s.Stalled != "" && !p.engine.Standby() {
			return nil
		}
	}
}
