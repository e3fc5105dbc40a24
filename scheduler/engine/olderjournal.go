package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/record/continuity"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
	"github.com/perigee-sched/perigee/scheduler/store/lease"
)

// A scheduler that wins the election with an older journal keeps the lease without leading. So no other scheduler
// leads either, even one that has not heard of the missing entries.

var (
	// ErrNothingToAccept means that no scheduler refuses the journal.
	ErrNothingToAccept = errors.New("no scheduler refuses the journal, so there is nothing to accept")
	// ErrEmptyJournal means that the refused journal has no state to continue from.
	ErrEmptyJournal = errors.New("the journal is empty, so it cannot be accepted: restore a backup")

	// errEntryUnknown ends a leadership. The next one finds out whether the entry is lost, or a successor's.
	errEntryUnknown = errors.New("a peer or the history has an entry that this leader does not know")
)

const (
	// seenPollInterval is how often a leader compares its state with what the history and its peers have seen.
	seenPollInterval = 200 * time.Millisecond
	// refusalRecheckInterval is how often a refused journal is read again, since the newer one may be back.
	refusalRecheckInterval = time.Minute
)

// Acceptance asks for the entry with which an older journal continues.
type Acceptance struct {
	Journal *View
	Memory  *View           // the same as Journal, unless this scheduler has kept a newer state
	Seen    []api.SeenEntry // by all schedulers
	// WrittenAt is the time of the journal's last entry, in Unix ms like Now.
	WrittenAt, Now int64
	Actor          string
	Audit          *record.Audit
}

// acceptRequest is a call of AcceptJournal.
type acceptRequest struct {
	actor  string
	audit  *record.Audit
	result api.AcceptedJournal
	err    error
	done   chan struct{}
}

// journal returns the journal that the view reflects.
func (v *View) journal() continuity.Journal {
	leaderships, _ := v.records.Get(record.KeyLeaderships).(*record.Leaderships)
	return continuity.Journal{Incarnation: v.Cluster().GetIncarnation(), Index: v.Index, Leaderships: leaderships}
}

// Seen returns the newest entries that this scheduler knows to have been durable, for its peers to compare with.
func (e *Engine) Seen() []api.SeenEntry {
	var seen []api.SeenEntry
	if inMemory := e.inMemory(); inMemory.Incarnation != "" {
		seen = append(seen, inMemory)
	}
	if e.opts.History != nil {
		if inHistory := e.opts.History.Last(); inHistory.Incarnation != "" {
			inHistory.Scheduler, inHistory.In = e.opts.Elected.Address, api.SeenInHistory
			seen = append(seen, inHistory)
		}
	}
	if missing := e.missing.Load(); missing != nil {
		seen = append(seen, *missing)
	}
	return seen
}

func (e *Engine) inMemory() api.SeenEntry {
	last := e.View().journal().Last()
	last.Scheduler, last.In = e.opts.Elected.Address, api.SeenInMemory
	return last
}

// seenByAll returns what this scheduler and its peers have seen, as far as that is known without waiting.
func (l *leadership) seenByAll() []api.SeenEntry {
	seen := l.e.Seen()
	members, _ := l.e.members()
	if term, ok := l.term.(lease.Electorate); ok {
		members = slices.Concat(members, term.Members())
	}
	for _, m := range members {
		seen = append(seen, m.Seen...)
	}
	if l.e.opts.SeenByFormerPeers != nil {
		seen = append(seen, l.e.opts.SeenByFormerPeers()...)
	}
	return seen
}

// Refusal returns why this scheduler has won the election but does not lead, or nil.
func (e *Engine) Refusal() *api.OlderJournal { return e.refusal.Load() }

// olderJournal returns the refusal of the elected scheduler, whichever that is, or nil.
func (e *Engine) olderJournal() *api.OlderJournal {
	if own := e.refusal.Load(); own != nil {
		return own
	}
	peer := e.peerRefusal.Load()
	if peer == nil || e.View().Leads {
		return nil
	}
	incarnation := e.View().Cluster().GetIncarnation()
	if incarnation != peer.Incarnation && incarnation != peer.Missing.Incarnation {
		return nil // accepted since the peer's last report
	}
	return peer
}

// watchPeerRefusal tracks the refusal of the elected scheduler until ctx ends. A standby remembers the missing entry,
// so that it refuses too, after all who had the entry are stopped.
func (e *Engine) watchPeerRefusal(ctx context.Context) {
	defer e.peerRefusal.Store(nil)
	for {
		members, changed := e.members()
		var refusal *api.OlderJournal
		if len(members) > 0 && members[0].Candidate {
			refusal = members[0].Refusal
		}
		before := e.peerRefusal.Swap(refusal)
		if refusal != nil {
			e.missing.Store(&refusal.Missing)
		}
		if refusal != nil && before == nil {
			e.logRefusal(refusal)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

func (e *Engine) logRefusal(o *api.OlderJournal) {
	e.log.Error("no scheduler leads on an older journal", "problem", o.Describe(), "advice", o.Advise())
}

// awaitCompleteJournal fences and reads the journal. It returns once the journal lacks nothing.
func (l *leadership) awaitCompleteJournal(ctx context.Context) error {
	e := l.e
	defer e.refusal.Store(nil)
	var accepted *acceptRequest
	reply := func() {
		if accepted != nil {
			e.refusal.Store(nil)
			close(accepted.done)
			accepted = nil
		}
	}
	defer reply()
	for {
		seen := l.seenByAll() // before fencing, so that the journal must have all of it
		v, err := l.readJournal(ctx)
		if err != nil {
			return err
		}
		reply()
		j := v.journal()
		missing, isOlder := j.Missing(seen)
		if !isOlder {
			e.missing.Store(nil)
			return nil
		}
		refusal := &api.OlderJournal{
			Elected: e.opts.Elected.Address, Incarnation: j.Incarnation, Index: j.Index, Missing: missing,
		}
		e.missing.Store(&missing)
		e.refusal.Store(refusal)
		e.logRefusal(refusal)
		select {
		case accepted = <-l.accepts:
			accepted.result, err = l.accept(ctx, v, accepted)
			if err != nil {
				accepted.err = waiterError(err)
				return err
			}
		case <-time.After(refusalRecheckInterval):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// accept appends the entry that begins a new incarnation from an older journal.
func (l *leadership) accept(ctx context.Context, older *View, r *acceptRequest) (none api.AcceptedJournal, err error) {
	e := l.e
	entry, accepted, err := e.opts.Accept(Acceptance{
		Journal: older, Memory: e.View(), WrittenAt: e.replica.at, Now: e.now().UnixMilli(),
		Actor: r.actor, Audit: r.audit, Seen: l.seenByAll(),
	})
	if err != nil {
		return none, err
	}
	incarnation := accepted.Incarnation
	leaderships, err := proto.Marshal(&record.Leaderships{Incarnation: incarnation, FirstIndex: l.position.Index})
	if err != nil {
		return none, err
	}
	entry.Puts = append(entry.Puts, &record.Put{Key: record.KeyLeaderships, Value: leaderships})
	entry.Epoch, entry.Index, entry.At = l.position.Epoch, l.position.Index, e.now().UnixMilli()
	group, err := journal.Split(entry, journal.MaxEntryBytes)
	if err != nil {
		return none, err
	}
	if err := l.upgradeJournal(ctx); err != nil {
		return none, err
	}
	if err := newWriter(l).appendGroup(ctx, ctx, group, nil); err != nil {
		return none, err
	}
	e.log.Warn("accepted the older journal; tasks that it does not know will be killed", "by", r.actor,
		"index", older.Index, "incarnation", incarnation, "kept", accepted.Kept, "warnings", accepted.Warnings)
	return accepted, nil
}

// AcceptJournal gives up the entries that the journal lacks, and continues from it as from a restored backup. Only the
// scheduler that refuses the journal can do that. It returns once that is durable.
func (e *Engine) AcceptJournal(ctx context.Context, actor string, audit *record.Audit) (api.AcceptedJournal, error) {
	l, refusal := e.current.Load(), e.refusal.Load()
	switch {
	case l == nil || refusal == nil:
		return api.AcceptedJournal{}, ErrNothingToAccept
	case refusal.Incarnation == "":
		return api.AcceptedJournal{}, ErrEmptyJournal
	}
	r := &acceptRequest{actor: actor, audit: audit, done: make(chan struct{})}
	select {
	case l.accepts <- r:
	case <-l.verified:
		return api.AcceptedJournal{}, ErrNothingToAccept
	case <-l.stopped:
		return api.AcceptedJournal{}, fmt.Errorf("%w: it has lost the election; nothing was changed", ErrUnavailable)
	case <-ctx.Done():
		return api.AcceptedJournal{}, ctx.Err()
	}
	select {
	case <-r.done:
		return r.result, r.err
	case <-ctx.Done():
		return api.AcceptedJournal{}, ErrUnknownOutcome
	}
}

// watchSeen ends the leadership if a peer or a history that did not respond at first has an entry that it lacks.
func (l *leadership) watchSeen(ctx context.Context) error {
	ticker := time.NewTicker(seenPollInterval)
	defer ticker.Stop()
	for {
		_, changed := l.e.members()
		isOwn := func(s api.SeenEntry) bool { return s.Leadership == l.id } // readers can be ahead of the writer
		seen := slices.DeleteFunc(l.seenByAll(), isOwn)
		if missing, found := l.e.View().journal().Missing(seen); found {
			l.e.missing.Store(&missing) // the peer may be gone by the next election
			return errEntryUnknown
		}
		select {
		case <-ticker.C:
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// split splits an entry into a group. It adds the record of leaderships to the first one of this leadership, and
// returns that record; otherwise nil.
func (l *leadership) split(entry *record.Entry, batch []effects) ([]*record.Entry, *record.Leaderships, error) {
	j := l.e.View().journal()
	if j.Last().Leadership == l.id {
		group, err := journal.Split(entry, journal.MaxEntryBytes)
		return group, nil, err
	}
	for _, out := range batch {
		for _, wr := range out.ready.Writes {
			if cluster, ok := wr.Record.(*record.Cluster); ok { // the first leader creates it
				j.Incarnation = cluster.Incarnation
			}
		}
	}
	placeholder, err := proto.Marshal(j.WithLeadership(l.id, entry.Index))
	if err != nil {
		return nil, nil, err
	}
	put := &record.Put{Key: record.KeyLeaderships, Value: placeholder}
	entry.Puts = append(entry.Puts, put)
	group, err := journal.Split(entry, journal.MaxEntryBytes)
	if err != nil {
		return nil, nil, err
	}
	leaderships := j.WithLeadership(l.id, group[len(group)-1].Index)
	put.Value, err = proto.Marshal(leaderships)
	return group, leaderships, err
}
